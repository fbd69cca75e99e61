using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>
/// Applies a compound mutation in steps that are each atomic. If a step runs out of memory, the store keeps the number of completed steps,
/// and applying the same mutation again resumes after them.
/// </summary>
internal static class CompoundApplier
{
    /// <exception cref="InvalidOperationException">A keyspace or session is unknown, so the log does not belong to this copy.</exception>
    public static void Apply(ShardStore store, SessionTable sessions, in Mutation mutation, ulong version)
    {
        int step = 0;
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            Keyspace keyspace = store.Find(change.Keyspace)
                ?? throw new InvalidOperationException($"The mutation refers to keyspace {change.Keyspace}, which this copy does not have.");
            if (change.Kind is KeyChangeKind.Edit or KeyChangeKind.Create)
            {
                ApplyEdits(store, keyspace, change, version, ref step);
            }
            else if (change.Kind != KeyChangeKind.Events && ++step > store.UnfinishedSteps)
            {
                ApplyToEntry(store, keyspace, change, version);
                store.UnfinishedSteps = step;
            }
        }

        // The reply is the only allocation that can be large, so it comes first and is safe to repeat.
        if (!mutation.Reply.IsEmpty && sessions.At(mutation.Origin.Session) is { } session)
            sessions.RecordReply(session, mutation.Origin.Number, mutation.Reply);
        if (!mutation.Origin.IsNone)
            sessions.Record(mutation.Origin, mutation.Keyspace, clears: false, mutation.RoutingHash, version, mutation.Result);
        store.UnfinishedSteps = 0;
    }

    private static void ApplyEdits(ShardStore store, Keyspace keyspace, in KeyChange change, ulong version, ref int step)
    {
        ulong hash = KeyHash.Compute(change.Key);
        EntryType? created = change.Kind == KeyChangeKind.Create ? change.Type : null;
        for (SpanReader edits = new(change.Body); edits.Remaining > 0; created = null)
        {
            if (step < store.UnfinishedSteps)
            {
                ItemEdit.Read(ref edits);
                step++;
                continue;
            }

            step += keyspace.Edit(change.Key, hash, created, ref edits, change.ExpiryUnixMs, version);
            store.UnfinishedSteps = step;
        }
    }

    private static void ApplyToEntry(ShardStore store, Keyspace keyspace, in KeyChange change, ulong version)
    {
        ulong hash = KeyHash.Compute(change.Key);
        switch (change.Kind)
        {
            case KeyChangeKind.Set:
                keyspace.Set(change.Key, hash, change.Body, change.ExpiryUnixMs, version);
                break;
            case KeyChangeKind.Delete:
                keyspace.Delete(change.Key, hash, version);
                break;
            case KeyChangeKind.Patch:
                keyspace.Patch(change.Key, hash, change.Body, change.ExpiryUnixMs, version);
                break;
            case KeyChangeKind.MoveFrom:
                store.Mover.MoveFrom(keyspace, change.Key, hash, version);
                break;
            case KeyChangeKind.MoveTo:
                store.Mover.MoveTo(keyspace, change.Key, hash, change.ExpiryUnixMs, version);
                break;
            case KeyChangeKind.MoveStringTo:
                store.Mover.MoveStringTo(keyspace, change.Key, hash, change.ExpiryUnixMs, version);
                break;
            case KeyChangeKind.CopyFrom:
                store.Mover.CopyFrom(keyspace, change.Key, hash, version);
                break;
            default:
                keyspace.SetExpiry(change.Key, hash, change.ExpiryUnixMs, version);
                break;
        }
    }
}
