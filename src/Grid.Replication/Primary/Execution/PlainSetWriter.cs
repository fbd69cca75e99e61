using System.Runtime.CompilerServices;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;
using Grid.Replication.Stores;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Executes consecutive <see cref="PlainSet"/> operations of a batch, and checks once what all of them have in common.</summary>
/// <remarks>
/// It never rejects a set. It stops at the first set that is near a limit or needs any other decision, and leaves that to
/// <see cref="BatchExecutor"/>. The log, data, sessions and reply must be those that the executor would have produced.
/// </remarks>
internal sealed class PlainSetWriter(PrimaryTerm term, MemoryLimits limits, RetainedResults retained, IWriteAdmission admission)
{
    /// <summary>The maximum number of sets in one call.</summary>
    private const int MaxSets = 32;

    /// <summary>Executes the plain sets at the reader's position, and skips them in the reader.</summary>
    /// <param name="run">The batch.</param>
    /// <param name="reader">The batch's reader, which is at a set.</param>
    /// <param name="keyspace">The keyspace of that set.</param>
    /// <param name="operations">The bytes from that set on.</param>
    /// <returns>The number of sets executed, which may be 0.</returns>
    public int Execute(ref BatchRun run, ref OperationReader reader, PrimaryKeyspace keyspace, ReadOnlySpan<byte> operations)
    {
        int count = Math.Min(Math.Min(reader.Left, MaxSets), SessionCapacity(run));
        if (count <= 0 || !IsUnobstructed(run, keyspace) || !TryRead(operations, 0, term.Options, out PlainSet first))
            return 0;

        // This can start a change of the record, so it must follow the checks that would reject the first set.
        if (run.Durability != WriteDurability.Primary && !(run.EnoughToWrite ??= admission.EnoughToWrite(run.Now)))
            return 0;
        long logCapacity = admission.MaxLogBytes - term.Copy.Log.Bytes;
        if (logCapacity <= 0 || !term.TryReserve(Mutation.LengthMax(first.KeyLength, first.ValueLength), out Span<byte> log))
            return 0;

        // Memory was checked once, so the sets together must be no larger than a value that needs no check of its own.
        log = log[..(int)Math.Min(Math.Min(log.Length, MemoryLimits.LargeValueBytes), logCapacity)];
        Span<byte> reply = run.Reply.GetSpan(count * OperationResult.OverheadMax);
        Stored stored = default;
        try
        {
            Store(run, keyspace, operations, log, reader.NextNumber, count, ref stored);
        }
        catch (OutOfMemoryException)
        {
            // The set that failed left no trace. The executor tries it again and reports the failure.
        }
        finally
        {
            // The store must never be ahead of the log, whatever has failed.
            if (stored.Count > 0)
                Complete(ref run, keyspace.Data, reader.NextNumber, stored, reply);
        }

        reader.Skip(stored.Count, stored.RequestBytes);
        return stored.Count;
    }

    /// <summary>Decodes a plain set that is valid.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool TryRead(ReadOnlySpan<byte> operations, int position, PrimaryOptions options, out PlainSet set) =>
        PlainSet.TryRead(operations, position, out set)
        && set.KeyLength > 0
        && set.KeyLength <= options.KeyBytesMax
        && set.ValueLength <= options.ValueBytesMax
        && set.TimeToLiveMs <= BatchExecutor.TimeToLiveMsMax;

    /// <summary>Returns how many operations the client's session can record before an operation or a session must be evicted.</summary>
    private int SessionCapacity(in BatchRun run) => run.Session is null
        ? 0
        : (int)Math.Min(term.Options.SessionEntriesMax - run.Session.Count, term.Options.SessionEntriesTotalMax - term.Copy.Sessions.Entries);

    private bool IsUnobstructed(in BatchRun run, PrimaryKeyspace keyspace) =>
        !run.Header.Repeats
        && !run.NeedsRoutingCheck
        && run.DiskProblem is null
        && run.Reply.Length <= BatchExecutor.ReplyBytesMax - (MaxSets * OperationResult.OverheadMax)
        && keyspace.Backing is null or { Settings: { Mode: StoreMode.WriteBehind, IsPending: false, Problem: null, Rules: null } }
        && run.Following?.FindFollowed(keyspace.Data.Name) is null
        && run.Unique?.Of(keyspace.Data.Name) is null or []
        && HasNoLimitOrLock(keyspace);

    private bool HasNoLimitOrLock(PrimaryKeyspace keyspace) =>
        keyspace.Bounds is null && !term.Locks.IsInUse && limits.HasNoPressure && term.LogEnd < EntryVersion.OffsetMax - MaxSets;

    /// <summary>Writes sets to the store, and their mutations to reserved space of the log for as long as they fit.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Store(
        in BatchRun run, PrimaryKeyspace keyspace, ReadOnlySpan<byte> operations, Span<byte> log, long firstNumber, int count, ref Stored stored)
    {
        (Keyspace data, BackedShard? backing) = (keyspace.Data, keyspace.Backing);
        ulong firstVersion = EntryVersion.Pack(term.Epoch, term.LogEnd + 1);
        UnsettledResults? earlier = retained.Of(run);
        while (stored.Count < count
            && TryRead(operations, stored.RequestBytes, term.Options, out PlainSet set)
            && Mutation.LengthMax(set.KeyLength, set.ValueLength) <= log.Length - stored.LogBytes)
        {
            ReadOnlySpan<byte> key = operations.Slice(set.KeyStart, set.KeyLength);
            ReadOnlySpan<byte> value = operations.Slice(set.ValueStart, set.ValueLength);
            long expiry = WriteRules.ExpiryAfter(set.TimeToLiveMs, run.Now.UnixMs);
            ulong hash = KeyHash.Compute(key);

            // The executor first logs the results that the set would overtake.
            if (earlier?.MayPrecede(new OperationKeys(firstNumber + stored.Count, (uint)hash, Others: 0)) is true)
                return;

            // The executor writes a key that has yet to be marked for its backing store.
            if (backing?.TryRewrite(key, hash, new UnsavedWrite(firstVersion + (uint)stored.Count, run.Now.UnixMs)) is false)
                return;
            term.Copy.Sampler.Note(data.Name, key, hash, value.Length, run.Now.MonotonicMs);
            MutationOrigin origin = new(run.Session!.Id, firstNumber + stored.Count, run.Header.SettledBelow);
            int length = Mutation.WriteSet(log[stored.LogBytes..], data.Id, key, value, expiry, origin);
            data.Set(key, hash, value, expiry, firstVersion + (uint)stored.Count);
            stored.Sets[stored.Count++] = (hash, expiry);
            stored.LogBytes += length;
            stored.RequestBytes = set.End;
        }
    }

    /// <summary>Adds the stored sets to the log, the session and the reply.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Complete(ref BatchRun run, Keyspace data, long number, in Stored stored, Span<byte> reply)
    {
        ulong version = EntryVersion.Pack(term.Epoch, term.LogEnd + 1);
        run.Wrote(term.Append(stored.LogBytes, stored.Count));
        run.MeansToWrite = true;
        run.NeedsDisks |= run.Durability == WriteDurability.Persisted;

        SessionTable sessions = term.Copy.Sessions;
        int place = AppliedOperation.PlaceOf(data.Id, clears: false);
        int replyBytes = 0;
        foreach ((ulong hash, long expiry) in stored.Sets[..stored.Count])
        {
            sessions.Record(run.Session!, new AppliedOperation(number++, version, Result: 0, (uint)hash, place), run.Header.SettledBelow);
            replyBytes += new OperationResult { Version = version++, ExpiryUnixMs = run.Now.ToWall(expiry) }.Write(reply[replyBytes..]);
        }

        run.Reply.Advance(replyBytes);
    }

    /// <summary>The sets that are in the store, and their sizes in the request and in the log.</summary>
    private struct Stored
    {
        public int Count;
        public int RequestBytes;
        public int LogBytes;
        public SetList Sets;
    }

    [InlineArray(MaxSets)]
    private struct SetList
    {
        private (ulong Hash, long Expiry) _first;
    }
}
