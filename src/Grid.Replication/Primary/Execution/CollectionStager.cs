using System.Buffers.Binary;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Logs the collections that a call creates when they do not fit in its one mutation. Each is built in the staging keyspace by a series
/// of small mutations, and the call's own mutation moves it to its key. If that mutation is lost, the staged entry expires.
/// </summary>
internal sealed class CollectionStager(PrimaryTerm term, EntryWriter entries)
{
    private const int StepBytes = 256 << 10;

    private readonly ReusableBuffer _change = new();

    /// <summary>Stages every created collection and sets its <see cref="Entry.StagedKey"/>. Returns false if memory ran out.</summary>
    public bool TryStage(PrimaryKeyspace staging, Transaction transaction, long nowMs)
    {
        try
        {
            return transaction.Entries.TrueForAll(
                entry => entry.Change != KeyChangeKind.Create || TryStage(staging, entry, nowMs + Transaction.StagedLifetimeMs));
        }
        finally
        {
            _change.Clear();
        }
    }

    /// <summary>Deletes the staged collections of a call that has failed, as far as memory allows.</summary>
    public void Discard(PrimaryKeyspace staging, Transaction transaction)
    {
        foreach (Entry entry in transaction.Entries)
        {
            if (entry.StagedKey is { } key)
                entries.AppendDelete(staging, key, KeyHash.Compute(key));
        }
    }

    private bool TryStage(PrimaryKeyspace staging, Entry entry, long expiryUnixMs)
    {
        byte[] key = entry.StagedKey = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(key, EntryVersion.Pack(term.Epoch, term.LogEnd));
        (int start, long items) = (0, 0);
        for (SpanReader edits = new(entry.Edits); edits.Remaining > 0;)
        {
            ItemEdit edit = ItemEdit.Read(ref edits);
            items += edit.Kind == ItemEditKind.Insert ? 1 : -edit.Count;

            // A stored collection must not be empty.
            if (edits.Remaining > 0 && (edits.Position - start < StepBytes || items == 0))
                continue;
            _change.Buffer.Truncate(0);
            new KeyChange
            {
                Kind = start == 0 ? KeyChangeKind.Create : KeyChangeKind.Edit,
                Keyspace = staging.Data.Id,
                Key = key,
                Type = entry.Type!.Value,
                ExpiryUnixMs = expiryUnixMs,
                Body = entry.Edits[start..edits.Position],
            }.Write(_change.Buffer);
            if (entries.AppendCompound(staging, hash: 0, _change.Buffer.Span, origin: default, result: 0, reply: []) == PrimaryTerm.NoMemory)
                return false;
            start = edits.Position;
        }

        return true;
    }
}
