using System.CommandLine;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Commands.Operations;

/// <summary><c>grid keyspace route</c>: changes a keyspace's prefix rules, and waits until its entries have moved.</summary>
internal static class KeyspaceRouteCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>How long the command waits for a cluster that does not respond. It allows enough time for the loss of a silo.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromMinutes(1);

    public static Command Create()
    {
        Argument<string> name = KeyspaceCommand.Name();
        Option<string[]> add = Rules("--add", $"A rule to add. With {PrefixRules.BullMq}, the keys bull:NAME:* share a shard.");
        Option<string[]> remove = Rules("--remove", "A rule to remove.");
        Option<bool> cancel = new("--cancel") { Description = "Stop a change that is in progress, and move the entries back." };
        ConnectOptions connect = new();
        Command route = new("route",
            "Show or change the prefix rules that keep related keys in one shard. Calls on the keyspace wait while its entries move.")
        { name, add, remove, cancel };
        connect.AddTo(route);
        route.Validators.Add(result =>
        {
            if (result.GetValue(cancel) && (result.GetResult(add) ?? result.GetResult(remove)) is { Implicit: false })
                result.AddError("Specify --cancel without --add and --remove.");
        });
        route.SetAction(async (parsed, cancellation) =>
        {
            string keyspace = KeyspaceCommand.Checked(parsed.GetValue(name)!);
            string[] added = parsed.GetValue(add) ?? [];
            string[] removed = parsed.GetValue(remove) ?? [];
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            IKeyspaceRouteGrain grain = GrainOf(cluster);
            ConversionStatus? conversion =
                parsed.GetValue(cancel) ? await grain.CancelConversionAsync(keyspace).WaitAsync(cancellation)
                : added.Length + removed.Length > 0 ? await grain.ChangeRulesAsync(keyspace, added, removed).WaitAsync(cancellation)
                : await grain.GetConversionAsync().WaitAsync(cancellation);
            if (conversion is { IsActive: true } && conversion.Keyspace == keyspace
                && await WaitAsync(grain, conversion, cancellation) is { } reason && !parsed.GetValue(cancel))
            {
                throw new CommandException(ExitCode.Failed, $"keyspace '{keyspace}' keeps its prefix rules and entries: {reason}");
            }

            KeyspaceSettings settings = await KeyspaceCommand.CallsOf(cluster).GetAsync(keyspace, cancellation);
            await Console.Out.WriteLineAsync(settings.PrefixRuleText is { } rules
                ? $"Keyspace '{keyspace}' has the prefix rules {rules}"
                : $"Keyspace '{keyspace}' has no prefix rules.", CancellationToken.None);
            return ExitCode.Done;
        });
        return route;
    }

    public static IKeyspaceRouteGrain GrainOf(ClusterConnection cluster) =>
        cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IKeyspaceRouteGrain>(0);

    private static Option<string[]> Rules(string name, string description)
    {
        Option<string[]> option = new(name) { Description = description, HelpName = "RULE" };
        option.Validators.Add(static result =>
        {
            foreach (string rule in result.Tokens.Select(static token => token.Value))
            {
                if (PrefixRules.FindProblem([rule]) is { } problem)
                    result.AddError(problem);
            }
        });
        return option;
    }

    /// <returns>The reason why the conversion was canceled, or null.</returns>
    private static async Task<string?> WaitAsync(IKeyspaceRouteGrain grain, ConversionStatus conversion, CancellationToken cancellation)
    {
        Terminal.Note($"Moving the entries of keyspace '{conversion.Keyspace}'. The cluster continues if you interrupt this command.");
        long answeredAt = Stopwatch.GetTimestamp();
        while (conversion.IsActive)
        {
            await Task.Delay(PollInterval, cancellation);
            ConversionStatus? latest;
            try
            {
                latest = await grain.GetConversionAsync().WaitAsync(cancellation);
            }
            catch (Exception silence) when (silence is OrleansException or TimeoutException
                && Stopwatch.GetElapsedTime(answeredAt) < MaxSilence)
            {
                continue;
            }

            // The responding silo may not have loaded the conversion yet.
            if ((latest?.Number ?? 0) < conversion.Number && Stopwatch.GetElapsedTime(answeredAt) < MaxSilence)
                continue;
            answeredAt = Stopwatch.GetTimestamp();
            if (latest?.Number != conversion.Number)
                throw new CommandException(ExitCode.Failed, "the outcome of the change is unknown. Check with 'grid keyspace list'.");
            if (latest.Obstacle is { } obstacle && obstacle != conversion.Obstacle)
                Terminal.Note($"warning: retrying: {obstacle}");
            conversion = latest;
        }

        return conversion.CancelReason;
    }
}
