using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Deduplicates client operations. Each mutation records the operation that caused it, and repeated operations are looked up. The primary
/// decides which sessions to evict and logs that decision.
/// </summary>
internal sealed class Deduplicator(PrimaryTerm term, ReplyBudget replies, SessionRetention retention)
{
    private const int NoKeyspace = -1;

    /// <summary>Called with the client whose session has been evicted.</summary>
    public Action<ulong>? Evicted { get; set; }

    /// <summary>
    /// Answers a repeated operation from its session. Returns false if it was not applied before and can be executed now.
    /// </summary>
    public bool AnswerRepeated(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        if (operation.Kind is OperationKind.Scan or OperationKind.Statistics)
            return false;

        run.MeansToWrite |= operation.Kind is not (OperationKind.Get or OperationKind.Peek or OperationKind.ReadCommand);

        // The adopted log is authoritative only once the barrier commits. Until then a copy that knows more could become primary.
        if (term.Committed < term.EpochStart)
            run.Observe(term.EpochStart);
        bool forgotten = run.Session is null ? run.Header.Client <= term.Copy.Sessions.EvictedUpTo : operation.Number < run.Session.Floor;
        if (forgotten)
        {
            run.Answer(OperationStatus.SessionExpired);
            return true;
        }

        if (run.Session is not null && run.Session.TryFind(operation.Number, out AppliedOperation applied))
        {
            AnswerApplied(ref run, operation, applied);
            return true;
        }

        if (!operation.Flags.HasFlag(OperationFlags.OnlyLookUp) && !IsOvertaken(run, keyspace, operation))
            return false;
        run.Answer(OperationStatus.Overtaken);
        return true;
    }

    /// <summary>
    /// Gets the origin for an operation's mutation, or writes a rejection and returns false if the operation can't be recorded. Call this
    /// before writing that mutation, because it may append others.
    /// </summary>
    public bool TryRemember(ref BatchRun run, long number, out MutationOrigin origin)
    {
        origin = default;
        if (number == 0)
            return true;

        // At most three sessions are evicted and one is opened, each with its own mutation.
        bool needsRoom = run.Session is null || term.Copy.Sessions.Entries >= term.Options.SessionEntriesTotalMax;
        if (needsRoom && !term.TryReserve(4 * Mutation.LengthMax(0, 0), out _))
        {
            run.AnswerNoMemory();
            return false;
        }

        run.Session ??= OpenSession(run, number);
        if (run.Session is null
            || !retention.TryGetFloor(run.Session, run.Header.SettledBelow, out long floor)
            || !TryMakeRoomForEntry(run, floor))
        {
            run.AnswerOverloaded("the shard keeps too many results that clients may still need for a retry: retry later");
            return false;
        }

        origin = new MutationOrigin(run.Session.Id, number, Math.Min(floor, number));
        return true;
    }

    /// <summary>Like <see cref="TryRemember(ref BatchRun, long, out MutationOrigin)"/>, and makes room for a reply of the given size.</summary>
    public bool TryRemember(ref BatchRun run, long number, int replyBytes, out MutationOrigin origin)
    {
        origin = default;
        while (replyBytes > 0 && replies.FindEvictable(run, replyBytes) is { } unneeded && term.TryReserve(Mutation.LengthMax(0, 0), out _))
            Evict(unneeded);
        if (replies.HasSpace(run, replyBytes))
            return TryRemember(ref run, number, out origin);
        string reason = $"the shard keeps {term.Copy.Sessions.ReplyBytes >> 20} MiB of replies that clients may still need for a retry: " +
            "retry later, or request fewer elements at a time";
        new OperationResult { Status = OperationStatus.Overloaded, HasValue = true, Value = Encoding.UTF8.GetBytes(reason) }.Write(run.Reply);
        return false;
    }

    /// <summary>
    /// Returns whether a repeated command is overtaken on any key that it has opened. Only its evaluation shows which keys those are.
    /// </summary>
    public bool IsOvertakenOnAnyKey(in BatchRun run, long number, Transaction transaction)
    {
        if (run.Session is not { Entries: [.., var latest] } session || latest.Number < number)
            return false;
        if (transaction.HasScanned && transaction.HasChanges)
            return true;
        foreach (Entry entry in transaction.Entries)
        {
            if (session.IsOvertaken(number, AppliedOperation.PlaceOf(IdOf(entry.Keyspace), clears: false), (uint)entry.Hash))
                return true;
        }

        return false;
    }

    /// <summary>Records in the session that an operation took effect.</summary>
    public void Remember(in MutationOrigin origin, PrimaryKeyspace keyspace, ulong hash, long offset, long result = 0, bool clears = false)
    {
        if (!origin.IsNone)
            term.Copy.Sessions.Record(origin, keyspace.Data.Id, clears, hash, EntryVersion.Pack(term.Epoch, offset), result);
    }

    /// <summary>Writes the original result. The reply waits for the original mutation to commit.</summary>
    private static void AnswerApplied(ref BatchRun run, in Operation operation, in AppliedOperation applied)
    {
        run.FoundWritten(EntryVersion.Offset(applied.Version));
        if (operation.IsCommand)
        {
            ReadOnlySpan<byte> reply = ShortReply.Expand(applied.Result, stackalloc byte[ShortReply.MaxLength]);
            if (reply.IsEmpty)
                reply = run.Session!.Replies?.Find(operation.Number);
            run.AnswerCommand(reply, applied.Version);
            return;
        }

        bool hasVersion = operation.Kind is OperationKind.Set or OperationKind.Increment or OperationKind.Expire;
        run.Answer(OperationStatus.Ok, hasVersion ? applied.Version : 0, number: applied.Result);
    }

    private bool IsOvertaken(in BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        if (run.Session is null)
            return false;
        int id = keyspace?.Data.Id ?? IdOf(Encoding.UTF8.GetString(operation.Keyspace));
        bool clears = operation.Kind == OperationKind.Clear;
        uint hash = clears ? 0 : (uint)KeyHash.Compute(operation.Key);
        return run.Session.IsOvertaken(operation.Number, AppliedOperation.PlaceOf(id, clears), hash);
    }

    /// <summary>Returns a keyspace's id. One that was emptied and removed since can also have a later operation.</summary>
    private int IdOf(string keyspace) => term.Copy.Store.Find(keyspace)?.Id ?? term.Copy.Store.FormerIdOf(keyspace) ?? NoKeyspace;

    /// <returns>False if the table is full, and the operation would add to it.</returns>
    private bool TryMakeRoomForEntry(in BatchRun run, long floor)
    {
        bool isAtLimit = term.Copy.Sessions.Entries >= term.Options.SessionEntriesTotalMax;
        return !isAtLimit || TryEvict(run, retention.HasMaxEntries) || !retention.HasMaxEntries || run.Session!.HasEntryBelow(floor);
    }

    /// <returns>Null if the table is full.</returns>
    private ClientSession? OpenSession(in BatchRun run, long number)
    {
        // The second eviction lets a table that has used its reserve return to the limit.
        for (int evictions = 0; evictions < 2 && term.Copy.Sessions.Count >= term.Options.SessionsMax; evictions++)
            TryEvict(run, retention.HasMaxSessions);
        if (retention.HasMaxSessions)
            return null;

        // If the client may have had an evicted session, the outcome of its earlier operations is unknown.
        ref readonly RequestHeader header = ref run.Header;
        bool mayBeKnown = header.Client <= term.Copy.Sessions.EvictedUpTo;
        long floor = mayBeKnown ? number : Math.Min(header.SettledBelow, number);
        int id = term.Copy.Sessions.FreeId();
        long offset = term.Append(Mutation.WriteOpenSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), id, header.Client, floor));
        return term.Copy.Sessions.Open(id, header.Client, floor, offset);
    }

    private bool TryEvict(in BatchRun run, bool isUrgent)
    {
        if (retention.FindEvictable(run, isUrgent) is not { } session)
            return false;
        Evict(session);
        return true;
    }

    private void Evict(ClientSession idlest)
    {
        term.Append(Mutation.WriteEvictSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), idlest.Id));
        Evicted?.Invoke(idlest.Client);
        term.Copy.Sessions.Evict(idlest.Id);
    }
}
