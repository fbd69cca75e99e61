using System.Text;
using Grid.Client;
using Grid.Client.Locks;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Security.Users;

/// <summary>
/// Defines the permissions that each operation requires, and marks unauthorized operations in a batch so that the shard rejects them in
/// order. The shard checks commands itself, because only their execution shows which keyspaces they use.
/// </summary>
internal static class BatchPermissions
{
    /// <summary>Returns the permissions that an operation requires.</summary>
    public static GridPermissions Needed(OperationKind kind, OperationFlags flags) => kind switch
    {
        OperationKind.Get or OperationKind.Peek => GridPermissions.Read,
        OperationKind.Set => flags.HasFlag(OperationFlags.ReturnExisting) ? GridPermissions.Read | GridPermissions.Write : GridPermissions.Write,
        OperationKind.Expire or OperationKind.Increment => GridPermissions.Write,
        OperationKind.Delete or OperationKind.Clear => GridPermissions.Delete,
        OperationKind.Scan or OperationKind.Changes => flags.HasFlag(OperationFlags.KeysOnly) ? GridPermissions.Scan : GridPermissions.Scan | GridPermissions.Read,
        OperationKind.Statistics => GridPermissions.View,
        _ => GridPermissions.All,
    };

    /// <summary>Marks the operations that a user has no permission for, and overwrites the principal of each command.</summary>
    /// <param name="user">The user.</param>
    /// <param name="blob">The batch. No other thread may be reading it yet. Borrowed bytes are copied before a change.</param>
    /// <param name="needsAudit">False if the batch is known to have none of the <see cref="DestructiveOperations"/>.</param>
    /// <returns>The first rejected operation, or null if there is none.</returns>
    public static RefusedOperation? Refuse(KnownUser user, ref BatchBytes blob, out bool needsAudit)
    {
        needsAudit = user.HasAllData;
        if (user.HasAllData)
            return null;
        RefusedOperation? first = null;
        try
        {
            RequestHeader.Read(blob.Span, out int operations);
            OperationReader reader = new(blob.Span, operations);
            ReadOnlySpan<byte> keyspace = default;
            GridPermissions permissions = GridPermissions.None;
            while (reader.TryRead(out Operation operation))
            {
                needsAudit |= DestructiveOperations.Describe(operation) is not null;
                if (operation.IsCommand)
                {
                    reader.SetPrincipal(MakeWritable(ref blob), user.Principal);
                    continue;
                }

                if (operation.Keyspace != keyspace)
                {
                    keyspace = operation.Keyspace;
                    permissions = user.EffectiveOn(keyspace);

                    // A user who may write can delay other writers anyway.
                    permissions |= permissions.HasFlag(GridPermissions.Write) ? GridPermissions.Lease : GridPermissions.None;
                }

                GridPermissions needed = CacheLease.IsRequest(operation)
                    ? GridPermissions.Read | GridPermissions.Lease
                    : Needed(operation.Kind, operation.Flags);
                if ((needed & ~permissions) == 0 || IsReadinessCheck(operation))
                    continue;

                // A user who may read keys may also wait for them by name.
                if (permissions.HasFlag(GridPermissions.Read) && KeyList.IsIn(operation))
                    continue;
                if (Ascii.Equals(keyspace, FeatureKeyspaces.Locks) && IsOnGrantedLock(user, operation, needed & ~permissions))
                    continue;
                reader.Refuse(MakeWritable(ref blob));
                first ??= new RefusedOperation(operation.Kind, Encoding.UTF8.GetString(keyspace));
            }
        }
        catch (MalformedException)
        {
            // The shard stops reading at the same point and reports the error to the client.
        }

        return first;
    }

    /// <summary>All locks share one keyspace, in which a grant on their names allows the operations on their own keys.</summary>
    private static bool IsOnGrantedLock(KnownUser user, in Operation operation, GridPermissions missing) => operation.Kind switch
    {
        OperationKind.Get or OperationKind.Peek or OperationKind.Set or OperationKind.Delete =>
            (missing & ~user.OnLock(LockNames.NameIn(operation.Key))) == 0,

        // The poll of a waiter has only the hashes of the names, and returns no values.
        _ => KeyList.IsIn(operation) && user.ReadsSomeLocks,
    };

    private static Span<byte> MakeWritable(scoped ref BatchBytes blob)
    {
        PooledBuffer buffer = blob.ToBuffer();
        blob = buffer;
        return buffer.WritableSpan;
    }

    /// <summary>Returns whether an operation only checks that its shard is available, as every client does when it starts.</summary>
    private static bool IsReadinessCheck(in Operation operation) =>
        operation.Kind == OperationKind.Statistics && Ascii.Equals(operation.Keyspace, GridClientExtensions.ReadyKeyspace);
}

/// <summary>An operation that was rejected for lack of permission.</summary>
internal sealed record RefusedOperation(OperationKind Kind, string Keyspace);
