using Grid.Formats.Mutations;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Sessions;

namespace Grid.Tests.Simulation;

/// <summary>
/// A dictionary-based model of a copy's session table. It also checks that each operation takes effect once and in order.
/// </summary>
internal sealed class SessionModel
{
    private readonly Dictionary<int, Session> _open = [];
    private readonly Dictionary<(ulong Client, long Number), TrueMutation> _took = [];
    private readonly Dictionary<(ulong Session, long Number), TrueMutation> _results = [];
    private readonly Dictionary<(ulong Client, int Keyspace), (long Any, long Clear)> _lastIn = [];
    private readonly Dictionary<(ulong Client, int Keyspace, string Key), long> _lastOn = [];
    private ulong _evictedUpTo;

    /// <summary>Returns the mutation that an operation caused, or null if it had no effect.</summary>
    public TrueMutation? EffectOf(ulong client, long number) => _took.GetValueOrDefault((client, number));

    /// <summary>Returns the mutation that has logged the result of an operation without effect, or null.</summary>
    public TrueMutation? ResultOf(ulong client, long number) => _results.GetValueOrDefault((ResultLog.IdOf(client), number));

    /// <summary>Returns the client of an open session.</summary>
    public ulong ClientOf(int session) => _open[session].Client;

    /// <summary>Opens or evicts a session. Returns a description of the violation, or null if there is none.</summary>
    public string? Apply(TrueMutation mutation)
    {
        if (mutation.Kind == MutationKind.EvictSession)
        {
            if (!_open.Remove(mutation.Keyspace, out Session? evicted))
                return $"session {mutation.Keyspace} is evicted and was not open";
            _evictedUpTo = Math.Max(_evictedUpTo, evicted.Client);
            return null;
        }

        if (_open.Values.Any(other => other.Client == mutation.Client))
            return $"client {mutation.Client} has two sessions";
        Session session = new(mutation.Client) { Floor = mutation.Origin.Floor, UsedAt = mutation.At.Offset };
        return _open.TryAdd(mutation.Keyspace, session) ? null : $"session {mutation.Keyspace} is opened twice";
    }

    /// <summary>Records the effect of an operation. Returns a description of the violation, or null if there is none.</summary>
    /// <param name="mutation">The effect.</param>
    /// <param name="isOrdered">Whether the client promises the order of its operations on every key that they change.</param>
    public string? Record(TrueMutation mutation, bool isOrdered)
    {
        MutationOrigin origin = mutation.Origin;
        if (!_open.TryGetValue(origin.Session, out Session? session))
            return $"{mutation.At} is of session {origin.Session}, which is not open";
        session.UsedAt = mutation.At.Offset;
        if (origin.Floor > session.Floor)
            session.Settle(origin.Floor);
        if (origin.Number >= session.Floor)
            session.Applied[origin.Number] = mutation;
        if (mutation.IsResult)
        {
            _results[(session.Client, origin.Number)] = mutation;
            return null;
        }

        if (!_took.TryAdd((session.Client, origin.Number), mutation))
            return $"operation {origin.Number} of client {session.Client} takes effect twice, at {_took[(session.Client, origin.Number)].At} and {mutation.At}";
        return isOrdered ? CheckOrder(session.Client, mutation) : null;
    }

    /// <summary>Returns how a copy's session table differs from the model, or null if it matches.</summary>
    /// <param name="table">The table.</param>
    /// <param name="mayEndSessions">Whether a floor may be higher than in the log, up to the next operation.</param>
    public string? Compare(SessionTable table, bool mayEndSessions)
    {
        if (table.EvictedUpTo != _evictedUpTo)
            return $"clients were evicted up to {table.EvictedUpTo}, not {_evictedUpTo}";
        if (table.Count != _open.Count || table.Entries != table.Sessions.Sum(static session => session.Count))
            return $"{table.Count} sessions with {table.Entries} operations, not {_open.Count} with {_open.Values.Sum(session => session.Applied.Count)}";
        foreach (ClientSession there in table.Sessions)
        {
            if (!_open.TryGetValue(there.Id, out Session? session) || (session.Client, session.UsedAt) != (there.Client, there.UsedAt))
                return $"session {there.Id} of client {there.Client} from {there.Floor}, used at {there.UsedAt}, not {session}";
            long maxFloor = mayEndSessions ? Math.Max(session.Floor, session.Applied.Keys.LastOrDefault(-1) + 1) : session.Floor;
            KeyValuePair<long, TrueMutation>[] kept = [.. session.Applied.Where(applied => applied.Key >= there.Floor)];
            if (there.Floor < session.Floor || there.Floor > maxFloor || there.Count != kept.Length)
                return $"client {there.Client}: {there.Count} operations from {there.Floor}, not {kept.Length} of {session}";
            int i = 0;
            foreach ((long number, TrueMutation mutation) in kept)
            {
                AppliedOperation expected = new(number, mutation.Version, mutation.Result, mutation.KeyHash, AppliedOperation.PlaceOf(mutation.Keyspace, mutation.Kind == MutationKind.Clear));
                if (there.Entries[i++] != expected)
                    return $"client {there.Client}: {there.Entries[i - 1]}, not {expected}";
                if (mutation.Reply != "" && !Mutation.Read(mutation.Bytes).Reply.SequenceEqual(there.Replies?.Find(number)))
                    return $"another reply to operation {number} of client {there.Client}";
            }
        }

        return null;
    }

    private string? CheckOrder(ulong client, TrueMutation mutation)
    {
        bool clears = mutation.Kind == MutationKind.Clear;
        long number = mutation.Origin.Number;
        foreach ((int keyspace, string key) in mutation.ChangedKeys())
        {
            (long any, long clear) = _lastIn.GetValueOrDefault((client, keyspace));
            long last = clears ? any : Math.Max(clear, _lastOn.GetValueOrDefault((client, keyspace, key)));
            if (last > number)
                return $"operation {number} of client {client} on {key} takes effect behind its later operation {last}";
            _lastIn[(client, keyspace)] = (Math.Max(any, number), clears ? number : clear);
            if (!clears)
                _lastOn[(client, keyspace, key)] = number;
        }

        return null;
    }

    private sealed record Session(ulong Client)
    {
        public long Floor { get; set; }

        public long UsedAt { get; set; }

        public SortedDictionary<long, TrueMutation> Applied { get; } = [];

        /// <summary>Discards the operations below the floor, which the client no longer needs.</summary>
        public void Settle(long floor)
        {
            Floor = floor;
            foreach (long settled in Applied.Keys.TakeWhile(number => number < floor).ToArray())
                Applied.Remove(settled);
        }
    }
}
