using System.CommandLine;
using System.CommandLine.Parsing;
using Grid.Admin;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Following;

/// <summary><c>grid follow</c>: creates and ends the links by which the cluster follows Redis, Valkey or another Grid.</summary>
internal static class FollowCommand
{
    public static Command Create()
    {
        Argument<string?> source = new("SOURCE")
        {
            Description = "The source's URL, such as redis://host:6379, rediss://host:6379 or grid://host:30000.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        Option<string> name = new("--name") { Description = "The link's name.", HelpName = "NAME", DefaultValueFactory = static _ => FollowRequest.DefaultName };
        Option<string[]> keyspaces = new("--keyspace", "-k") { Description = "A keyspace to follow. Repeat it for several.", HelpName = "KEYSPACE" };
        Option<string[]> options = new("--option") { Description = "An option of this kind of source. Repeat it for several.", HelpName = "NAME=VALUE" };
        Option<bool> replace = new("--replace") { Description = "Allow the link to delete the entries that its keyspaces have." };
        Option<bool> dryRun = new("--dry-run") { Description = "Check the source, and change nothing." };
        (SecretOptions secrets, ConnectOptions connect) = (new("source", "the source"), new());
        Command follow = new("follow",
            "Keep keyspaces up to date with a live Redis, Valkey or Grid. The silos run the link, and the keyspaces are read-only until it ends.")
        { source, name, keyspaces, options, replace, dryRun, FollowStatusCommand.Create(), CreateVerify(), CreatePromote(), CreateStop() };
        secrets.AddTo(follow);
        connect.AddTo(follow);
        foreach (Command subcommand in follow.Subcommands)
            subcommand.Validators.Add(RejectArgumentsOfParent);
        follow.SetAction(async (parsed, cancellation) =>
        {
            FollowRequest request = new()
            {
                Name = parsed.GetValue(name)!,
                Source = parsed.GetValue(source) is { } url && url.Contains("://", StringComparison.Ordinal)
                    ? url
                    : throw new CommandException(ExitCode.Usage,
                        "specify the source's URL, such as redis://host:6379, or one of status, verify, promote and stop."),
                Keyspaces = parsed.GetValue(keyspaces) ?? [],
                Options = ParseOptions(parsed.GetValue(options) ?? []),
                Secrets = secrets.Read(parsed),
                Replace = parsed.GetValue(replace),
                IsDryRun = parsed.GetValue(dryRun),
            };
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            LinkRequests requests = RequestsTo(FollowCalls.GrainOf(cluster));
            try
            {
                return Announce(await requests.FollowAsync(request).WaitAsync(cancellation), request);
            }
            catch (OperationCanceledException) when (cancellation.IsCancellationRequested && !request.IsDryRun)
            {
                throw Interrupted("request");
            }
        });
        return follow;
    }

    /// <summary>The parser accepts and ignores them, so <c>grid follow --dry-run promote</c> would promote.</summary>
    private static void RejectArgumentsOfParent(CommandResult result)
    {
        foreach (SymbolResult given in ((CommandResult)result.Parent!).Children)
        {
            if (given is OptionResult { Implicit: false } option)
                result.AddError($"{option.Option.Name} cannot precede '{result.Command.Name}'. A subcommand's options follow its name.");
            else if (given is ArgumentResult { Tokens.Count: > 0 })
                result.AddError($"'{result.Command.Name}' cannot be combined with a source.");
        }
    }

    private static Command CreateVerify()
    {
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command verify = new("verify", "Compare the keyspaces with the source while both run. Exits with code 4 if they differ.") { json };
        return OnLink(verify, "comparison", async (grain, link, parsed) =>
        {
            FollowComparison result = await grain.VerifyLinkAsync(link);
            if (parsed.GetValue(json))
                Terminal.WriteJson(result);
            else
                WriteLines([.. result.Details, $"Compared {Amounts.Count(result.Compared)} entries: {Amounts.Count(result.Different)} differ."]);
            return result.Different == 0 ? ExitCode.Done : ExitCode.No;
        });
    }

    private static Command CreatePromote()
    {
        Option<bool> force = new("--force") { Description = "Do not contact the source. The changes that have not arrived are lost." };
        Option<TimeSpan?> wait = new("--wait")
        {
            Description = "How long to wait for the source's last changes, such as 30s or 5m. Default: 1m.",
            HelpName = "TIME",
            CustomParser = TimeArguments.ParseDuration,
        };
        Option<string?> reverse = new("--reverse") { Description = "The URL at which a source that is a Grid then follows this cluster.", HelpName = "URL" };
        SecretOptions secrets = new("reverse", "this cluster");
        Command promote = new("promote", "Wait for the source's last changes, end the link, and make its keyspaces writable.") { force, wait, reverse };
        secrets.AddTo(promote);
        return OnLink(promote, "promotion", async (grain, link, parsed) =>
        {
            PromoteRequest request = new()
            {
                Force = parsed.GetValue(force),
                Timeout = parsed.GetValue(wait) ?? PromoteRequest.DefaultTimeout,
                Reverse = parsed.GetValue(reverse),
                ReverseSecrets = secrets.Read(parsed),
            };
            if (request is { Reverse: null, ReverseSecrets.Count: > 0 })
                throw new CommandException(ExitCode.Usage, "the credentials for the reverse link need --reverse URL.");
            return Announce(await RequestsTo(grain).PromoteAsync(link, request), $"Promoted link '{link}'.");
        });
    }

    private static Command CreateStop()
    {
        Option<bool> force = new("--force") { Description = "Stop even if the sync is incomplete, and keep the entries that have arrived." };
        Command stop = new("stop", "Remove a link without contacting its source. Its keyspaces keep their entries and become writable.") { force };
        return OnLink(stop, "removal", async (grain, link, parsed) =>
            Announce(await RequestsTo(grain).StopAsync(link, parsed.GetValue(force)), $"Stopped link '{link}'."));
    }

    /// <summary>Completes a command that acts on one link.</summary>
    private static Command OnLink(Command command, string action, Func<IFollowGrain, string, ParseResult, Task<int>> act)
    {
        Argument<string?> name = new("NAME") { Description = "The link's name. Default: the only link.", Arity = ArgumentArity.ZeroOrOne };
        ConnectOptions connect = new();
        command.Add(name);
        connect.AddTo(command);
        command.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            IFollowGrain grain = FollowCalls.GrainOf(cluster);
            string link = parsed.GetValue(name) ?? await grain.GetLinksAsync().WaitAsync(cancellation) switch
            {
                [var only] => only.Name,
                [] => throw new CommandException(ExitCode.Failed, "the cluster has no link."),
                var all => throw new CommandException(ExitCode.Usage, $"name one of the links: {string.Join(", ", all.Select(static one => one.Name))}."),
            };
            try
            {
                return await act(grain, link, parsed).WaitAsync(cancellation);
            }
            catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
            {
                throw Interrupted(action);
            }
        });
        return command;
    }

    private static LinkRequests RequestsTo(IFollowGrain grain) => new(grain, TimeProvider.System);

    private static CommandException Interrupted(string action) =>
        new(ExitCode.Interrupted, $"interrupted, but the {action} may continue on the silo. See 'grid follow status'.");

    private static Dictionary<string, string> ParseOptions(string[] options)
    {
        Dictionary<string, string> parsed = [];
        foreach (string option in options)
        {
            if (option.Split('=', 2) is not [{ Length: > 0 } name, var value] || !parsed.TryAdd(name, value))
                throw new CommandException(ExitCode.Usage, "each --option must have the form NAME=VALUE, with another name.");
        }

        return parsed;
    }

    private static int Announce(FollowCheck check, FollowRequest request)
    {
        if (check.Description.Length > 0)
            WriteLines([$"Source: {check.Description}"]);
        foreach (string warning in check.Warnings)
            Terminal.Note($"warning: {FollowCalls.Plain(warning)}");
        foreach (string problem in check.Problems)
            Terminal.Note(FollowCalls.Plain(problem));
        if (check.Problems.Length > 0)
            return ExitCode.Failed;
        string keyspaces = FollowCalls.NamesOf(check.Keyspaces);
        WriteLines([request.IsDryRun
            ? $"The source can be followed into {keyspaces}. Nothing was changed."
            : $"Link '{request.Name}' follows it into {keyspaces}. Run 'grid follow status' for the progress."]);
        return ExitCode.Done;
    }

    private static int Announce(FollowOutcome outcome, string summary)
    {
        WriteLines([.. outcome.Notes, $"{summary} Clients can now write to {FollowCalls.NamesOf(outcome.Keyspaces)}."]);
        return ExitCode.Done;
    }

    private static void WriteLines(string[] lines) => Array.ForEach(lines, static line => Console.Out.WriteLine(FollowCalls.Plain(line)));
}
