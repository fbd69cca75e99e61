using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Server.Clusters;
using Grid.Server.Commands.Operations;
using Grid.Server.Commands.Status;
using Grid.Server.Configuration;
using Grid.Server.Formatting;
using Grid.Server.Stores;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Doctor;

/// <summary><c>grid doctor</c>: diagnoses a configuration, its store and its cluster, and suggests fixes.</summary>
internal static class DoctorCommand
{
    private static readonly TimeSpan PollDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StoreTime = TimeSpan.FromSeconds(5);

    public static Command Create()
    {
        LayerOptions layers = new() { AcceptsApplication = true };
        Option<string[]> gateway = new("--gateway", "-g")
        {
            Description = "A silo's address and client port. Default: from the configuration.",
            HelpName = "HOST:PORT",
        };
        Option<string?> cluster = new("--cluster") { Description = "The cluster ID (Silo:ClusterId).", HelpName = "ID" };
        Option<double> timeout = new("--timeout")
        {
            Description = "The timeout for connecting to the cluster, and again for its shards to get primaries, in seconds.",
            HelpName = "SECONDS",
            DefaultValueFactory = static _ => 5,
        };
        Option<bool> offline = new("--offline")
        {
            Description = "Check only the configuration and the store, without connecting to a cluster.",
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Option<bool> allowWarnings = new("--allow-warnings") { Description = "Exit with code 0 if there are warnings but no errors." };
        Command doctor = new("doctor",
            "Check the configuration, store, silos and shards, and suggest fixes. Exits with code 1 if there are errors, or 4 if there are " +
            "warnings.")
        { gateway, cluster, timeout, offline, json, allowWarnings };
        layers.AddTo(doctor);
        timeout.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(timeout) is not (>= 0.1 and <= 3600))
                result.AddError("--timeout must be between 0.1 and 3600 seconds.");
        });
        doctor.SetAction(async (parsed, cancellation) =>
        {
            Findings findings = new();
            string[] gateways = parsed.GetValue(gateway) ?? [];
            ServerConfiguration configuration = layers.Load(
                parsed, Overrides.ForCluster(parsed.GetValue(cluster)).Select(static pair => (pair.Key, pair.Value)));

            // With a gateway, the silos run elsewhere and can get a required setting from their own environment.
            ServerSettings? settings = ConfigurationChecks.Check(configuration, findings, startsSilo: gateways.Length == 0);
            if (settings is not null)
            {
                if (!IsRemote(settings, parsed.GetValue(offline) ? [] : gateways))
                    ConfigurationChecks.CheckSettings(settings.Grid, settings.Silo.StopGraceSeconds, findings);
                SecurityChecks.Check(settings, findings);
                RecordChecks.Check(settings, findings);
                if (await AskStoreAsync(settings.Clustering, cancellation) is { } store)
                    StoreChecks.Check(store, findings);
                if (!parsed.GetValue(offline))
                    await CheckClusterAsync(settings, gateways, TimeSpan.FromSeconds(parsed.GetValue(timeout)), findings, cancellation);
            }

            Report(findings.All, parsed.GetValue(json));
            return ExitCodeOf(findings.All, parsed.GetValue(allowWarnings));
        });
        return doctor;
    }

    /// <summary>Returns the exit code for the most severe finding.</summary>
    public static int ExitCodeOf(IReadOnlyCollection<Finding> findings, bool allowWarnings = false) =>
        findings.Select(static finding => finding.Severity).DefaultIfEmpty(Severity.Note).Max() switch
        {
            Severity.Error => ExitCode.Failed,
            Severity.Warning when !allowWarnings => ExitCode.No,
            _ => ExitCode.Done,
        };

    /// <summary>Returns whether the local configuration serves only to connect, so that the silos' settings can differ from it.</summary>
    private static bool IsRemote(ServerSettings settings, string[] gateways) => gateways.Length > 0 || settings.IsClient;

    private static async Task<StoreExamination?> AskStoreAsync(ClusteringSettings clustering, CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(StoreTime);
        try
        {
            return await StoreExamination.AskAsync(clustering, deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return new StoreExamination { Name = clustering.Provider.ToString(), Problem = $"no response within {StoreTime.TotalSeconds} s" };
        }
    }

    private static async Task CheckClusterAsync(ServerSettings settings, string[] gateways, TimeSpan timeout, Findings findings, CancellationToken cancellation)
    {
        bool isExpected = IsRemote(settings, gateways);
        try
        {
            ConnectPlan plan = ConnectPlan.Make(settings, gateways, timeout, verbose: false) with { Note = Terminal.Note };
            await using ClusterConnection cluster = await ClusterConnection.OpenAsync(plan, cancellation);

            // The connection succeeded, so a later failure is an error and not a cluster that has yet to start.
            isExpected = true;
            ClusterStatus status = await InspectAsync(cluster.Operator, timeout, cancellation);
            IReadOnlyList<SiloExamination> silos = await cluster.Operator.ExamineAsync();
            string NameOf(string silo) => SiloNames.Of(status, silo);
            ClusterChecks.Check(status, findings);
            RecordChecks.Check(status, findings);
            ResourceChecks.Check(status, findings);
            DiskChecks.Check(status, findings);
            BackingStoreChecks.Check(status, DateTimeOffset.UtcNow, findings);
            TransactionReport transactions =
                await TransactionsCommand.AskAsync(cluster.Operator, TransactionChecks.MinAge, cancellation);
            TransactionChecks.Check(transactions, findings);
            IKeyspaceRouteGrain routes = KeyspaceRouteCommand.GrainOf(cluster);
            RoutingChecks.Check(await OperatorCalls.ReadAsync(routes.GetConversionAsync, cancellation), findings);
            RoutingChecks.Check(transactions, findings);
            FollowChecks.Check(await FollowCalls.GetLinksAsync(cluster, cancellation), findings);
            SiloChecks.Check(silos, NameOf, findings);
            ConfigurationChecks.CheckGrace(silos, NameOf, findings);
            if (IsRemote(settings, gateways))
                ConfigurationChecks.CheckReplicas(silos, NameOf, findings);
        }
        catch (CommandException refused) when (refused.InnerException is { } cause && ClientMiddleware.RefusalIn(cause) is not null)
        {
            findings.Add(isExpected ? Severity.Error : Severity.Warning, "cluster.unreachable",
                $"The cluster was not checked: {refused.Message}",
                "Use the settings of a user with the view permission, or let an administrator authorize the silos' certificate: " +
                $"grid user add {(settings.Security.Name.Length > 0 ? settings.Security.Name : "NAME")} " +
                $"{ToolName.Quote("*=view")} --certificate");
        }
        catch (CommandException unreachable) when (unreachable.ExitCode == ExitCode.Unreachable)
        {
            findings.Add(isExpected ? Severity.Error : Severity.Note, "cluster.unreachable",
                $"The cluster was not checked: {unreachable.Message}",
                "Specify a silo with --gateway to check a running cluster, or use --offline to check only the configuration.");
            if (!isExpected)
                ConfigurationChecks.CheckPorts(settings, findings);
        }
    }

    /// <summary>
    /// Returns the status, retrying while a shard has no primary so that a handover or the start of a new cluster is not reported.
    /// </summary>
    private static Task<ClusterStatus> InspectAsync(IGridOperatorGrain grid, TimeSpan timeout, CancellationToken cancellation)
    {
        int maxRetries = (int)Math.Ceiling(timeout / PollDelay);
        return StatusSamples.UntilSettledAsync(
            () => grid.AskStatusAsync(cancellation), StatusSamples.LacksPrimary, maxRetries, PollDelay, cancellation);
    }

    private static void Report(IReadOnlyList<Finding> findings, bool json)
    {
        if (json)
        {
            Terminal.WriteJson(new { Findings = findings, Errors = Count(findings, Severity.Error), Warnings = Count(findings, Severity.Warning), Notes = Count(findings, Severity.Note) });
            return;
        }

        foreach (Finding finding in findings)
        {
            Console.Out.WriteLine($"{Mark(finding.Severity)} [{finding.Check}] {finding.What}");
            Console.Out.WriteLine($"        {finding.Change}");
        }

        Console.Out.WriteLine($"{Count(findings, Severity.Error)} error(s), {Count(findings, Severity.Warning)} warning(s), {Count(findings, Severity.Note)} note(s).");
    }

    private static string Mark(Severity severity) => severity switch
    {
        Severity.Error => "error  ",
        Severity.Warning => "warning",
        _ => "note   ",
    };

    private static int Count(IEnumerable<Finding> findings, Severity severity) => findings.Count(finding => finding.Severity == severity);
}
