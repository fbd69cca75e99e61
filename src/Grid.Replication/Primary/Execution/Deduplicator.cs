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
internal sealed class Deduplicator(PrimaryTerm term, ReplyBudget replies)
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
    /// Gets the origin for an operation's mutation. If there is no memory to open or evict a session, writes the rejection and returns
    /// false.
    /// </summary>
    public bool TryRemember(ref BatchRun run, long number, out MutationOrigin origin)
    {
        // At most two sessions are evicted and one is opened, each with its own mutation.
        bool isKnown = number == 0 || (run.Session is not null && term.Copy.Sessions.Entries < term.Options.SessionEntriesTotalMax);
        if (isKnown || term.TryReserve(3 * Mutation.LengthMax(0, 0), out _))
        {
            origin = OriginOf(ref run, number);
            return true;
        }

        origin = default;
        run.AnswerNoMemory();
        return false;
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

    /// <summary>
    /// Returns the origin for an operation's mutation. Call this before writing that mutation, because it may append others.
    /// </summary>
    private MutationOrigin OriginOf(ref BatchRun run, long number)
    {
        if (number == 0)
            return default;
        run.Session ??= OpenSession(run.Header, number);
        if (term.Copy.Sessions.Entries >= term.Options.SessionEntriesTotalMax)
            EvictIdlest(run.Session);
        long floor = Math.Max(run.Header.SettledBelow, run.Session.FloorFor(term.Options.SessionEntriesMax - 1));
        return new MutationOrigin(run.Session.Id, number, Math.Min(floor, number));
    }

    private ClientSession OpenSession(in RequestHeader header, long number)
    {
        if (term.Copy.Sessions.Count >= term.Options.SessionsMax)
            EvictIdlest(except: null);

        // If the client may have had an evicted session, the outcome of its earlier operations is unknown.
        bool mayBeKnown = header.Client <= term.Copy.Sessions.EvictedUpTo;
        long floor = mayBeKnown ? number : Math.Min(header.SettledBelow, number);
        int id = term.Copy.Sessions.FreeId();
        long offset = term.Append(Mutation.WriteOpenSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), id, header.Client, floor));
        return term.Copy.Sessions.Open(id, header.Client, floor, offset);
    }

    private void EvictIdlest(ClientSession? except)
    {
        if (term.Copy.Sessions.Idlest(except) is { } idlest)
            Evict(idlest);
    }

    private void Evict(ClientSession idlest)
    {
        term.Append(Mutation.WriteEvictSession(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), idlest.Id));
        Evicted?.Invoke(idlest.Client);
        term.Copy.Sessions.Evict(idlest.Id);
    }
}
