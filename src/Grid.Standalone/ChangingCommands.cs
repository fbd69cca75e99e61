using System.CommandLine;
using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Server;

/// <summary>The commands that change the cluster. If one loses its response or is interrupted, the change may still have been made.</summary>
/// <remarks><c>grid follow</c> determines its outcomes itself.</remarks>
internal static class ChangingCommands
{
    private const string Status = "Check with 'grid status'";
    private const string Continue = "Run it again to continue";

    /// <summary>How to find out the outcome of each command.</summary>
    public static IReadOnlyDictionary<string, string> Checks { get; } = new Dictionary<string, string>
    {
        ["set"] = "Check with 'grid get'",
        ["incr"] = "Check with 'grid get' before you repeat it",
        ["del"] = "Check with 'grid get'",
        ["import"] = "Check with 'grid keyspace list'",
        ["restore"] = "Check with 'grid follow status'",
        ["index create"] = "Check with 'grid index list'",
        ["index drop"] = "Check with 'grid index list'",
        ["keyspace set"] = "Check with 'grid keyspace list'",
        ["keyspace reset"] = "Check with 'grid keyspace list'",
        ["keyspace route"] = "Run it again to wait for the change",
        ["queue replay"] = "Check with 'grid queue dead-letters'",
        ["queue discard"] = "Check with 'grid queue dead-letters'",
        ["queue skip"] = "Check with 'grid queue subscriptions' before you repeat it",
        ["queue rewind"] = "Check with 'grid queue subscriptions'",
        ["queue unsubscribe"] = "Check with 'grid queue subscriptions'",
        ["queue retire"] = "Run it again",
        ["queue cancel"] = "Check with 'grid queue jobs'",
        ["queue trigger"] = "Check with 'grid queue jobs' and 'grid queue history' before you repeat it",
        ["queue unschedule"] = "Check with 'grid queue schedules'",
        ["queue pause"] = "Run it again",
        ["queue resume"] = "Run it again",
        ["store retry"] = "Check with 'grid store set-aside'",
        ["store discard"] = "Check with 'grid store set-aside'",
        ["store evict"] = "Run it again",
        ["store remove"] = "Check with 'grid store list'",
        ["user add"] = "Check with 'grid user list'",
        ["user grant"] = "Check with 'grid user list'",
        ["user revoke"] = "Check with 'grid user list'",
        ["user password"] = "Check by logging in with the password",
        ["user remove"] = "Check with 'grid user list'",
        ["user apply"] = Continue,
        ["cluster start"] = Continue,
        ["cluster stop"] = Continue,
        ["cluster add"] = Continue,
        ["cluster remove"] = Continue,
        ["cluster apply"] = Continue,
        ["cluster upgrade"] = Continue,
        ["cluster renew"] = Continue,
        ["cluster restart"] = Continue,
        ["cluster backup"] = Continue,
        ["drop"] = Status,
        ["drain"] = Status,
        ["shard move"] = Status,
        ["shard release"] = "Run it again",
        ["shard accept-loss"] = Status,
        ["records move"] = "Check with 'grid records move --look'",
        ["records renew"] = Status,
    };

    /// <summary>Returns the sentences to append to a command's error, or an empty string if the failure leaves nothing unknown.</summary>
    public static string DescribeOutcome(Command command, Exception failure)
    {
        string path = PathOf(command);
        bool isUnknown = failure switch
        {
            OrleansException or TimeoutException or OperationCanceledException => true,

            // These exceptions rule out only the failed call, and the index's definition is stored before the command waits for it.
            GridUnavailableException or GridTimeoutException => path == "index create",
            _ => false,
        };
        return isUnknown && Checks.TryGetValue(path, out string? check) ? $" The command may have taken effect. {check}." : "";
    }

    /// <summary>Returns the kind of a command that must announce itself to the audit log, because the silos see only its writes.</summary>
    public static BulkWrite? BulkWriteOf(Command command) => PathOf(command) switch
    {
        "import" => BulkWrite.Import,
        "restore" => BulkWrite.Restore,
        "queue skip" => BulkWrite.SkipEvent,
        "queue rewind" => BulkWrite.RewindSubscription,
        "queue unsubscribe" => BulkWrite.RemoveSubscription,
        "queue retire" => BulkWrite.RetireGrainType,
        "queue cancel" => BulkWrite.CancelJob,
        "queue unschedule" => BulkWrite.RemoveRecurringJob,
        "queue pause" => BulkWrite.PauseQueue,
        _ => null,
    };

    /// <summary>Returns the words that select a command, without the program's name.</summary>
    public static string PathOf(Command command) =>
        command.Parents.FirstOrDefault() is Command parent and not RootCommand ? $"{PathOf(parent)} {command.Name}" : command.Name;
}
