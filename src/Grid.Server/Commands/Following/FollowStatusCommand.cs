using System.CommandLine;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Following;

/// <summary><c>grid follow status</c>: shows each link's state and lag.</summary>
internal static class FollowStatusCommand
{
    public static Command Create()
    {
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        ConnectOptions connect = new();
        Command command = new("status", "Show each link's state and lag. Exits with code 4 if there is no link, or one is not streaming.") { json };
        connect.AddTo(command);
        command.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            FollowStatus[] links = await FollowCalls.GetLinksAsync(cluster, cancellation);
            if (parsed.GetValue(json))
                Terminal.WriteJson(links);
            else if (links.Length == 0)
                await Console.Out.WriteLineAsync("The cluster has no link.", CancellationToken.None);
            else
                await Console.Out.WriteLineAsync(
                    string.Join("\n\n", links.Select(link => Describe(link, silo => SiloNames.Of(status, silo)))),
                    CancellationToken.None);
            return links.Length > 0 && Array.TrueForAll(links, static link => link.State == FollowState.Streaming) ? ExitCode.Done : ExitCode.No;
        });
        return command;
    }

    internal static string Describe(FollowStatus link, Func<string, string> nameOfSilo)
    {
        string access = link.State == FollowState.Promoted ? "writable" : link.IsReadable ? "read-only" : "incomplete, so reads are rejected";
        string lag = link.LagSeconds is { } seconds ? string.Create(CultureInfo.InvariantCulture, $"{seconds:0.000} s") : "unknown";
        (string Name, string? Text)[] rows =
        [
            ("Link", link.Name),
            ("Source", link.Source),
            ("Options", string.Join(", ", link.Options.Select(static option => $"{option.Key}={option.Value}"))),
            ("Keyspaces", $"{string.Join(", ", link.Keyspaces)} ({access})"),
            ("State", $"{link.State.ToString().ToLowerInvariant()}{(link.Silo is { } silo ? $" on {nameOfSilo(silo)}" : "")}"),
            ("Progress", link.Detail),
            ("Lag", link.LagBytes is { } bytes ? $"{lag}, {Amounts.Bytes(bytes)}" : lag),
            (link.IsRestore ? "Note" : "Error", link.Error),
        ];
        return string.Join('\n', rows.Where(static row => row.Text is { Length: > 0 }).Select(static row => $"{row.Name,-10} {FollowCalls.Plain(row.Text!)}"));
    }
}
