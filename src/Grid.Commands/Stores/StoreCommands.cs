using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Stores;

/// <summary>The kind of a <see cref="StoreRequest"/>.</summary>
internal enum StoreRequestKind
{
    /// <summary><c>GRID.STORE.STATUS</c> replies with the shard's part of the store's status, or null if the keyspace has no store.</summary>
    Status,

    /// <summary>
    /// <c>GRID.STORE.FLUSH version</c> hurries the writes up to a version, or all current ones for 0. It replies with that version, whether
    /// some are still to be stored, and the error of one that is set aside.
    /// </summary>
    Flush,

    /// <summary>
    /// <c>GRID.STORE.LIST [VALUES]</c> replies with the key, whether it is a delete, the time and the error of entries that are set aside.
    /// The option adds whether each is a conflict, and its value.
    /// </summary>
    List,

    /// <summary><c>GRID.STORE.RETRY</c> queues the entries that are set aside, and replies with their number.</summary>
    Retry,

    /// <summary>
    /// <c>GRID.STORE.DISCARD key version</c> begins to discard an entry that is set aside. It replies with the version to pass when asking
    /// again, or with 0 if there is nothing left to discard.
    /// </summary>
    Discard,

    /// <summary><c>GRID.STORE.EVICT key</c> removes a key from memory, and replies with 0 if it cannot because the key is unsaved.</summary>
    Evict,

    /// <summary>
    /// <c>GRID.STORE.ATTEMPT version</c> is like a flush, but waits for only one more attempt of each entry that a constraint blocks. It
    /// replies with the version, whether attempts remain, and the number of such entries that the primary has stored.
    /// </summary>
    Attempt,

    /// <summary>
    /// <c>GRID.STORE.INVALIDATE [key ...]</c> evicts those of the keys that the shard has, or all entries. It waits for no lock.
    /// </summary>
    Invalidate,
}

/// <summary>A request to the primary that concerns the backing store of the call's keyspace.</summary>
internal sealed record StoreRequest(StoreRequestKind Kind, byte[] Key, ulong Version)
{
    /// <summary>The keys to invalidate.</summary>
    public List<byte[]> Keys { get; } = [];

    /// <summary>Whether a list includes the values.</summary>
    public bool HasValues { get; init; }
}

/// <summary>
/// The commands that control a backing store. They only check permissions and arguments, and leave the rest to the primary.
/// </summary>
internal static class StoreCommands
{
    public static CommandSpec[] All =>
    [
        Define(StoreRequestKind.Status, KeyAccess.View),
        Define(StoreRequestKind.Flush, KeyAccess.Write, hasVersion: true),
        Define(StoreRequestKind.List, KeyAccess.Read | KeyAccess.View),
        Define(StoreRequestKind.Retry, KeyAccess.Write),
        Define(StoreRequestKind.Discard, KeyAccess.Delete, hasKey: true, hasVersion: true),
        Define(StoreRequestKind.Evict, KeyAccess.Delete, hasKey: true),
        Define(StoreRequestKind.Attempt, KeyAccess.Write, hasVersion: true),
        Define(StoreRequestKind.Invalidate, KeyAccess.Delete),
        .. PlainWrites.All,
    ];

    private static CommandSpec Define(StoreRequestKind kind, KeyAccess access, bool hasKey = false, bool hasVersion = false)
    {
        int arity = kind is StoreRequestKind.Invalidate or StoreRequestKind.List ? -1 : 1 + (hasKey ? 1 : 0) + (hasVersion ? 1 : 0);
        return new CommandSpec($"GRID.STORE.{kind.ToString().ToUpperInvariant()}", arity, access, Request)
        {
            Keys = hasKey ? (1, 1, 1) : (0, 0, 1),
        };

        void Request(CommandContext context, CommandArguments arguments)
        {
            if (!context.IsWholeCall)
                throw new CommandException("ERR a command for a backing store must be a call of its own");
            ulong version = hasVersion ? (ulong)arguments.Integer(arity - 1) : 0;
            byte[] key = hasKey ? context.Transaction.OpenLocal(context.Keyspace, arguments[1]).Key.ToArray() : [];

            // A transaction across shards may have been acknowledged before this shard has applied it. A scan waits for that.
            if (kind is StoreRequestKind.Flush or StoreRequestKind.Attempt && version == 0)
                context.Transaction.Scan(context.Keyspace, out _);
            context.Transaction.StoreRequest = new StoreRequest(kind, key, version) { HasValues = arguments.Count > 1 };
            for (int i = 1; kind == StoreRequestKind.Invalidate && i < arguments.Count; i++)
                context.Transaction.StoreRequest.Keys.Add(arguments[i].ToArray());
        }
    }
}
