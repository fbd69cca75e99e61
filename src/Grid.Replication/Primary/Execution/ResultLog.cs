using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;

namespace Grid.Replication.Primary.Execution;

/// <summary>Replicates the results of operations without effect, and answers their retries on any later primary.</summary>
/// <remarks>
/// A result is the reply of a compound mutation without changes. It belongs to the client's second session, the <i>result session</i>,
/// because a record in the first one stands for an applied write.
/// </remarks>
internal sealed class ResultLog(PrimaryTerm term, BatchExecutor executor)
{
    /// <summary>The random bits of a client ID. The others are its creation time.</summary>
    private const ulong RandomBits = (1UL << 39) - 1;

    /// <summary>A session with larger results is evicted when it is idle. Others stay until the table needs room.</summary>
    private const int MaxIdleBytes = 16 << 10;

    /// <summary>The time of the latest result of each large session.</summary>
    private readonly Dictionary<ulong, long> _large = [];

    private SessionTable Sessions => term.Copy.Sessions;

    /// <summary>Returns the ID of a client's result session. It is older than any client, so its eviction makes none unknown.</summary>
    public static ulong IdOf(ulong client) => ~client & RandomBits;

    /// <summary>Logs a result, unless a limit prevents that.</summary>
    public void Append(in BatchRun run, PrimaryKeyspace keyspace, in OperationKeys keys, ReadOnlySpan<byte> result)
    {
        if (executor.Sessions.OpenForResult(run, result.Length) is not { } session || session.TryFind(keys.Number, out _))
            return;

        // This copy has ended the session, but another may still have a result with this number.
        if (keys.Number < session.Floor)
            return;
        MutationOrigin origin = new(session.Id, keys.Number, run.Header.SettledBelow);
        executor.Entries.AppendUnmarked(keyspace, keys.Hash, changes: [], origin, keys.Others, result);
        if (session.Replies?.Bytes > MaxIdleBytes || _large.ContainsKey(session.Client))
            _large[session.Client] = run.Now.MonotonicMs;
    }

    /// <summary>Writes the logged result of a repeated operation, or returns false. Everything it observed precedes its record.</summary>
    public bool TryAnswer(ref BatchRun run, long number)
    {
        if (Sessions.Find(IdOf(run.Header.Client)) is not { } session || !session.TryFind(number, out AppliedOperation logged))
            return false;
        run.IsRecorded = true;
        run.Observe(EntryVersion.Offset(logged.Version));
        run.NeedsDisks |= run.MeansToWrite && run.Durability == WriteDurability.Persisted;
        run.Reply.Write(session.Replies!.Find(number));
        return true;
    }

    /// <summary>Returns whether a later operation on one of the keys has a logged result, which a retry must not follow.</summary>
    public bool HasLater(in BatchRun run, in OperationKeys keys)
    {
        ReadOnlySpan<AppliedOperation> logged = Sessions.Find(IdOf(run.Header.Client)) is { } session ? session.Entries : [];
        for (int i = logged.Length - 1; i >= 0 && logged[i].Number > keys.Number; i--)
        {
            if (keys.MayOverlap(new OperationKeys(logged[i].Number, logged[i].KeyHash, logged[i].Result)))
                return true;
        }

        return false;
    }

    /// <summary>Releases large results that no client can still need.</summary>
    public void EvictIdle(long nowMs)
    {
        foreach ((ulong id, long usedAtMs) in _large)
        {
            if (nowMs - usedAtMs < term.Options.ClientIdleMs || !term.TryReserve(Mutation.LengthMax(0, 0), out _))
                continue;
            _large.Remove(id);
            if (Sessions.Find(id) is { } session)
                executor.Sessions.Evict(session);
        }
    }
}
