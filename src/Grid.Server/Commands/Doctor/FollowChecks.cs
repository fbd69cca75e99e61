using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks the links by which the cluster follows other systems.</summary>
internal static class FollowChecks
{
    /// <summary>The same as in the alert GridFollowerLagging.</summary>
    private static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(30);

    public static void Check(IEnumerable<FollowStatus> links, Findings findings)
    {
        foreach (FollowStatus link in links)
        {
            string reason = link.Error is { } error ? $": {FollowCalls.Plain(error)}" : ".";
            switch (link)
            {
                case { IsRestore: true }:
                    findings.Warn("restore.unfinished", $"A restore keeps {FollowCalls.NamesOf(link.Keyspaces)} closed{reason}",
                        $"To accept partly restored data instead, run 'grid follow stop {link.Name} --force'.");
                    break;
                case { State: FollowState.Failed }:
                    findings.Error("follow.failed", $"Link '{link.Name}' has stopped{reason}",
                        "Remove the cause and repeat 'grid follow', or end the link with 'grid follow stop'.");
                    break;
                case { State: FollowState.Connecting }:
                    findings.Warn("follow.disconnected", $"Link '{link.Name}' is not connected to {link.Source}{reason}",
                        "Check the source and the network. If the source is lost, run 'grid follow promote --force'.");
                    break;
                case { State: FollowState.Promoting or FollowState.Promoted }:
                    findings.Warn("follow.ending", $"Link '{link.Name}' has not finished ending{reason}",
                        "It needs all shards, and then the former source. If that will not return, run 'grid follow stop'.");
                    break;
                case { IsReadable: false }:
                    findings.Note("follow.syncing", $"Link '{link.Name}' is copying {FollowCalls.NamesOf(link.Keyspaces)}. Reads there are rejected.",
                        "Watch the progress with 'grid follow status'.");
                    break;
                case { LagSeconds: { } seconds } when seconds > MaxLag.TotalSeconds:
                    findings.Warn("follow.lag",
                        $"Link '{link.Name}' is {Amounts.Seconds(TimeSpan.FromSeconds(seconds))}" +
                        $"{(link.LagBytes is { } bytes ? $" and {Amounts.Bytes(bytes)}" : "")} behind its source.",
                        "Check the bandwidth to the source and the silos' CPU. A forced promotion would lose these changes.");
                    break;
            }
        }
    }
}
