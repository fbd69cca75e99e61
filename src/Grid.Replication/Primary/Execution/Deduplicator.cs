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
internal sealed class Deduplicator(
    PrimaryTerm term, ReplyBudget replies, SessionRetention retention, RetainedResults retained, ResultLog results)
{
    private const int NoKeyspace = -1;

    /// <summary>Each eviction searches the whole table.</summary>
    private const int MaxEvictionsPerTick = 32;

    /// <summary>Called with the client whose session has been evicted.</summary>
    public Action<ulong>? Evicted { get; set; }

    /// <summary>
    /// Answers a repeated operation from its session. Returns false if it was not applied before and can be executed now.
    /// </summary>
    public bool AnswerRepeated(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        if (operation.Kind is OperationKind.Scan or OperationKind.Statistics)
            return false;

        bool isRead = operation.Kind is OperationKind.Get or OperationKind.Peek or OperationKind.ReadCommand;
        run.MeansToWrite |= !isRead;

        // The adopted log is authoritative only once the barrier commits. Until then a copy that knows more could become primary.
        if (term.Committed < term.EpochStart)
            run.Observe(term.EpochStart);
        bool forgotten = run.Session is null ? run.Header.Client <= term.Copy.Sessions.EvictedUpTo : operation.Number < run.Session.Floor;
        if (forgotten)
        {
            // In data that a version before 0.5.0 has stored, a write may have been executed again despite its logged result.
            if (!isRead || !results.TryAnswer(ref run, operation.Number))
                run.Answer(OperationStatus.SessionExpired);
            return true;
        }

        if (run.Session is not null && run.Session.TryFind(operation.Number, out AppliedOperation applied))
        {
            // Like its first reply, the retry of a write-through waits until the decision is on the disks.
            run.NeedsDisks |= keyspace?.Backing is { Settings.MayWriteThrough: true } && term.Stores!.CanPersist;
            AnswerApplied(ref run, operation, applied);
            return true;
        }

        if (term.Stores?.Doubts.TryAnswer(ref run, operation) is true)
            return true;
        if (results.TryAnswer(ref run, operation.Number))
            return true;
        if (!operation.Flags.HasFlag(OperationFlags.OnlyLookUp) && !IsOvertaken(run, keyspace, operation))
        {
            retained.BeforeRetry(run, operation.Number);
            return false;
        }

        run.Answer(OperationStatus.Overtaken);
        return true;
    }

    /// <summary>
    /// Gets the origin for an operation's mutation, or writes a rejection and returns false if the operation can't be recorded. Call this
    /// before writing that mutation, because it may append others.
    /// </summary>
    public bool TryRemember(ref BatchRun run, PrimaryKeyspace keyspace, in OperationKeys keys, out MutationOrigin origin)
    {
        origin = default;
        long number = keys.Number;
        if (number == 0)
            return true;
        retained.BeforeWrite(run, keyspace, keys);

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

    /// <summary>Like the other overload, and makes room for a reply of the given size.</summary>
    public bool TryRemember(ref BatchRun run, PrimaryKeyspace keyspace, in OperationKeys keys, int replyBytes, out MutationOrigin origin)
    {
        origin = default;
        MakeRoomForReply(run, replyBytes);
        if (replies.HasSpace(run, replyBytes))
            return TryRemember(ref run, keyspace, keys, out origin);
        string reason = $"the shard keeps {term.Copy.Sessions.ReplyBytes >> 20} MiB of replies that clients may still need for a retry: " +
            "retry later, or request fewer elements at a time";
        new OperationResult { Status = OperationStatus.Overloaded, HasValue = true, Value = Encoding.UTF8.GetBytes(reason) }.Write(run.Reply);
        return false;
    }

    /// <summary>Returns the client's session in the <see cref="ResultLog"/>, or null if a result would take room that writes need.</summary>
    public ClientSession? OpenForResult(in BatchRun run, int bytes)
    {
        SessionTable table = term.Copy.Sessions;
        PrimaryOptions options = term.Options;
        ulong client = ResultLog.IdOf(run.Header.Client);
        MakeRoomForReply(run, bytes);
        if (table.ReplyBytes + bytes > options.MaxShardReplyBytes / 2 || !term.TryReserve(2 * Mutation.LengthMax(0, 0), out _))
            return null;
        if (table.Entries >= options.SessionEntriesTotalMax || (table.Count >= options.SessionsMax && table.Find(client) is null))
            TryEvict(run, isUrgent: false, needsRecords: table.Entries >= options.SessionEntriesTotalMax);
        if (table.Find(client) is not { } session)
            return table.Count < options.SessionsMax ? Open(client, run.Header.SettledBelow) : null;
        bool hasRoom = session.Count < options.SessionEntriesMax && table.Entries < options.SessionEntriesTotalMax;
        return hasRoom || session.HasEntryBelow(run.Header.SettledBelow) ? session : null;
    }

    /// <summary>
    /// Returns whether a repeated command is overtaken on any key that it has opened. Only its evaluation shows which keys those are.
    /// </summary>
    public bool IsOvertakenOnAnyKey(in BatchRun run, in Operation operation, Transaction transaction)
    {
        long number = operation.Number;
        if (!CanBeOvertaken(operation))
            return false;
        if (results.HasLater(run, OperationKeys.Of(operation, KeyHash.Compute(operation.Key), run.OtherKeys)))
            return true;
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

    /// <summary>Makes all copies on this silo end the sessions of a client that has closed.</summary>
    public void OnClosed(ulong client)
    {
        ClosedClients? closed = term.Copy.SessionBudget?.Closed;
        closed?.Add(client);
        closed?.Add(ResultLog.IdOf(client));
    }

    /// <summary>Forgets idle clients, and evicts some of the ended sessions that exceed the shard's share of the silo's budget.</summary>
    public void Tick(long nowMs)
    {
        retention.ForgetIdleClients(nowMs);
        for (int evictions = 0; evictions < MaxEvictionsPerTick; evictions++)
        {
            if (retention.FindExcessMarker(nowMs) is not { } marker || !term.TryReserve(Mutation.LengthMax(0, 0), out _))
                return;
            Evict(marker);
        }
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

    /// <summary>The client holds back every operation that conflicts with an independent one, so a match would be a false one.</summary>
    private static bool CanBeOvertaken(in Operation operation) =>
        operation.Scope != OperationScope.Independent && RetainedResults.IsOrdered(operation);

    private void MakeRoomForReply(in BatchRun run, int bytes)
    {
        if (bytes >= MemoryLimits.LargeValueBytes)
            term.Copy.SessionExpiry?.Report();
        while (bytes > 0 && replies.FindEvictable(run, bytes) is { } unneeded && term.TryReserve(Mutation.LengthMax(0, 0), out _))
            Evict(unneeded);
    }

    private bool IsOvertaken(in BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        if (!CanBeOvertaken(operation))
            return false;
        if (results.HasLater(run, OperationKeys.Of(operation, KeyHash.Compute(operation.Key))))
            return true;
        if (term.Stores?.Doubts.HasLater(run.Header.Client, operation) is true)
            return true;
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
        return !isAtLimit
            || TryEvict(run, retention.HasMaxEntries, needsRecords: true)
            || !retention.HasMaxEntries
            || run.Session!.HasEntryBelow(floor);
    }

    /// <returns>Null if the table is full.</returns>
    private ClientSession? OpenSession(in BatchRun run, long number)
    {
        // The second eviction lets a table that has used its reserve return to the limit.
        for (int evictions = 0; evictions < 2 && term.Copy.Sessions.Count >= term.Options.SessionsMax; evictions++)
            TryEvict(run, retention.HasMaxSessions, needsRecords: false);
        if (retention.HasMaxSessions)
            return null;

        // If the client may have had an evicted session, the outcome of its earlier operations is unknown.
        ref readonly RequestHeader header = ref run.Header;
        bool mayBeKnown = header.Client <= term.Copy.Sessions.EvictedUpTo;
        return Open(header.Client, mayBeKnown ? number : Math.Min(header.SettledBelow, number));
    }

    private ClientSession Open(ulong client, long floor)
    {
        int id = term.Copy.Sessions.FreeId();
        int length = Mutation.WriteOpenSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), id, client, floor);

        // Opening can run out of memory. If the log already had the mutation, it would get the same id twice and could not be replayed.
        ClientSession session = term.Copy.Sessions.Open(id, client, floor, term.LogEnd + 1);
        term.Append(length);
        return session;
    }

    private bool TryEvict(in BatchRun run, bool isUrgent, bool needsRecords)
    {
        if (retention.FindEvictable(run, isUrgent, needsRecords) is not { } session)
            return false;
        Evict(session);
        return true;
    }

    /// <summary>Removes a session from all copies. The caller has reserved room for one mutation.</summary>
    public void Evict(ClientSession idlest)
    {
        term.Append(Mutation.WriteEvictSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), idlest.Id));
        Evicted?.Invoke(idlest.Client);
        term.Copy.Sessions.Evict(idlest.Id);
    }
}
