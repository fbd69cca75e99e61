using System.Buffers.Text;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Tests.Client;

/// <summary>The status with which a shard rejects all requests.</summary>
internal enum Refusing
{
    Nothing,
    NotPrimary,
    Unavailable,
    Overloaded,

    /// <summary>The primary's term ends while it processes the request.</summary>
    Indeterminate,
}

/// <summary>
/// A minimal server side of the protocol: a dictionary, each client's next batch number, and the operations that took effect across all
/// terms. It logs every applied write.
/// </summary>
internal sealed class FakeShard(int number, TimeProvider time)
{
    /// <summary>How long a batch that follows a gap is held.</summary>
    private const long HoldMs = 60;

    private readonly Dictionary<ulong, Session> _sessions = [];
    private readonly Dictionary<ulong, SortedDictionary<long, Effect>> _effects = [];
    private readonly SortedDictionary<string, Entry> _entries = new(StringComparer.Ordinal);
    private long _offset;

    /// <summary>The epoch of the current term.</summary>
    public long Epoch { get; private set; } = 3 + number;

    /// <summary>The cluster's shard count, or 0 for a server that does not check it.</summary>
    public int ShardCount { get; set; }

    /// <summary>The lineage of the shard's data, which differs between clusters.</summary>
    public long Lineage { get; init; }

    public Refusing Refusing { get; set; }

    /// <summary>Whether too few copies are in sync for replicated writes.</summary>
    public bool LacksReplicas { get; set; }

    /// <summary>Whether the requests that arrive are executed but never answered.</summary>
    public bool DropsReplies { get; set; }

    /// <summary>Every applied write, as keyspace/key and the value or delta.</summary>
    public List<(string Key, string Token)> Applied { get; } = [];

    /// <summary>Every applied clear, with the number of writes before it.</summary>
    public List<(string Keyspace, int After)> Clears { get; } = [];

    /// <summary>A keyspace whose routing has changed since the initial version.</summary>
    public string? ChangedKeyspace { get; set; }

    /// <summary>Whether the shard rejects counts that state the first version of the routing.</summary>
    public bool HasMovedKeys { get; set; }

    /// <summary>Returns the shard that executes a step of a command. By default, this one executes all steps.</summary>
    public Func<FakeStep, FakeShard>? OwnerOf { get; set; }

    /// <summary>The number of values read.</summary>
    public int ValuesRead { get; private set; }

    /// <summary>The number of executed batches and operations.</summary>
    public (int Batches, int Operations) Executed { get; private set; }

    private sealed record Entry(byte[] Value, ulong Version, long ExpiryUnixMs);

    /// <summary>The target and result of an applied operation.</summary>
    private sealed record Effect(List<FakeStep> Steps, ulong Version, long Number, byte[] Reply);

    private sealed class Session
    {
        public long Expected { get; set; } = 1;

        public SortedDictionary<long, Held> Held { get; } = [];
    }

    private sealed record Held(byte[] Request, Action<PooledBuffer> Answer, long UntilMs);

    /// <summary>Simulates a new primary, which rejects all held batches and restarts the numbering.</summary>
    public void ChangeEpoch(long by)
    {
        foreach (Session session in _sessions.Values)
        {
            foreach (Held held in session.Held.Values)
                held.Answer(ReplyHeader.Refusal(BatchStatus.NotPrimary, Epoch, "deposed"));
        }

        _sessions.Clear();
        Epoch += by;
    }

    /// <summary>Times out the batches that wait behind a gap.</summary>
    public void Tick(long nowMs)
    {
        foreach (Session session in _sessions.Values)
        {
            foreach ((long n, Held held) in session.Held.Where(held => held.Value.UntilMs <= nowMs).ToArray())
            {
                session.Held.Remove(n);
                held.Answer(ReplyHeader.Refusal(BatchStatus.ResendFrom, Epoch, "hole", session.Expected));
            }
        }
    }

    /// <summary>Handles an encoded request.</summary>
    public void Handle(byte[] request, long nowMs, Action<PooledBuffer> answer)
    {
        if (DropsReplies)
            answer = static reply => reply.Release();
        RequestHeader header = RequestHeader.Read(request, out _);
        BatchStatus refusal = Refusing switch
        {
            Refusing.NotPrimary => BatchStatus.NotPrimary,
            Refusing.Unavailable => BatchStatus.Unavailable,
            Refusing.Overloaded => BatchStatus.Overloaded,
            Refusing.Indeterminate => BatchStatus.Indeterminate,
            _ => BatchStatus.Ok,
        };
        if (refusal != BatchStatus.Ok)
        {
            answer(ReplyHeader.Refusal(refusal, Epoch, $"refusing: {Refusing}"));
            return;
        }

        if (ShardCount != 0 && RequestHeader.ReadCount(request) > 0 && header.ShardCount != ShardCount)
        {
            answer(ReplyHeader.Refusal(BatchStatus.ShardCountChanged, Epoch, "another cluster", ShardCount));
            return;
        }

        if (header.Epoch != Epoch)
        {
            answer(ReplyHeader.Refusal(BatchStatus.EpochChanged, Epoch, "another term", Lineage));
            return;
        }

        if (!_sessions.TryGetValue(header.Client, out Session? session))
            _sessions[header.Client] = session = new();
        if (EmptyRequests.InquiredNumber(header, RequestHeader.ReadCount(request)) is > 0 and long inquired)
        {
            answer(ReplyHeader.Refusal(inquired < session.Expected ? BatchStatus.Indeterminate : BatchStatus.ResendFrom, Epoch, "inquiry"));
            return;
        }

        Acknowledge(session, header.AcknowledgedBelow);
        if (header.Number < session.Expected)
        {
            answer(ReplyHeader.Refusal(BatchStatus.Indeterminate, Epoch, "applied before"));
        }
        else if (header.Number > session.Expected)
        {
            // Never reject one duplicate while holding the other, because a rejection promises that nothing will be applied.
            session.Held[header.Number] = session.Held.Remove(header.Number, out Held? first)
                ? first with { Answer = Both(answer, first.Answer) }
                : new(request, answer, nowMs + HoldMs);
        }
        else
        {
            ExecuteInOrder(session, header.Number, request, answer);
        }

        Drain(session);
    }

    private static PooledBuffer Copy(byte[] reply)
    {
        PooledBuffer buffer = PooledBuffer.Rent(reply.Length);
        buffer.Write(reply);
        return buffer;
    }

    private static Action<PooledBuffer> Both(Action<PooledBuffer> second, Action<PooledBuffer> first) => reply =>
    {
        second(Copy(reply.Span.ToArray()));
        first(reply);
    };

    private void Acknowledge(Session session, long below)
    {
        if (below <= session.Expected)
            return;
        session.Expected = below;
        foreach ((long n, Held held) in session.Held.Where(held => held.Key < below).ToArray())
        {
            session.Held.Remove(n);
            held.Answer(ReplyHeader.Refusal(BatchStatus.Indeterminate, Epoch, "given up by its client"));
        }
    }

    private void Drain(Session session)
    {
        while (session.Held.Remove(session.Expected, out Held? next))
            ExecuteInOrder(session, session.Expected, next.Request, next.Answer);
    }

    private void ExecuteInOrder(Session session, long n, byte[] request, Action<PooledBuffer> answer)
    {
        session.Expected = n + 1;
        answer(Execute(request));
    }

    private PooledBuffer Execute(byte[] request)
    {
        RequestHeader header = RequestHeader.Read(request, out int count);
        PooledBuffer reply = PooledBuffer.Rent(256);
        new ReplyHeader(BatchStatus.Ok, Epoch, 0, count).Write(reply);
        OperationReader reader = new(request, count);
        while (reader.TryRead(out Operation operation))
        {
            OperationResult result = ExecuteOnce(header, operation);
            result.Write(reply);
            if (result.Status == OperationStatus.NotEnoughReplicas)
                ReplyHeader.PatchRefusedForReplicas(reply);
        }

        Executed = (Executed.Batches + 1, Executed.Operations + count);
        return reply;
    }

    private OperationResult ExecuteOnce(in RequestHeader header, in Operation operation)
    {
        if (operation.Kind == OperationKind.Statistics && HasMovedKeys && header.RoutingVersion == KeyspaceRouting.InitialVersion)
            return Status(OperationStatus.RoutingChanged);
        if (operation.Kind is OperationKind.Scan or OperationKind.Statistics)
            return Execute(operation);
        if (!_effects.TryGetValue(header.Client, out SortedDictionary<long, Effect>? effects))
            _effects.Add(header.Client, effects = []);
        long settledBelow = header.SettledBelow;
        foreach (long settled in effects.Keys.Where(n => n < settledBelow).ToArray())
            effects.Remove(settled);
        string keyspace = Encoding.Latin1.GetString(operation.Keyspace);
        string? key = operation.Kind == OperationKind.Clear ? null : Encoding.Latin1.GetString(operation.Key);
        List<FakeStep> steps = [new(keyspace, key, null), .. operation.IsCommand ? FakeCommand.StepsOf(operation.Value) : []];
        if (header.Repeats)
        {
            if (effects.TryGetValue(operation.Number, out Effect? effect))
                return new OperationResult { Version = effect.Version, Number = effect.Number, HasValue = operation.IsCommand, Value = effect.Reply };
            long number = operation.Number;
            if (operation.Flags.HasFlag(OperationFlags.OnlyLookUp) || effects.Any(later => later.Key > number && FakeCommand.Overlap(later.Value.Steps, steps)))
                return Status(OperationStatus.Overtaken);
        }

        // Like the real primary, after the lookup: a repeated write that was applied succeeds.
        if (keyspace == ChangedKeyspace && header.RoutingVersion == KeyspaceRouting.InitialVersion)
            return Status(OperationStatus.RoutingChanged);
        if (LacksReplicas && operation.IsWrite && header.Durability == WriteDurability.Replicated)
            return Status(OperationStatus.NotEnoughReplicas);
        int before = Applied.Count + Clears.Count;
        OperationResult result = operation.IsCommand ? FakeCommand.Execute(keyspace, operation.Value, this) : Execute(operation);
        if (Applied.Count + Clears.Count > before || steps.Exists(static step => step.Value is not null))
            effects[operation.Number] = new Effect(steps, result.Version, result.Number, result.Value.ToArray());
        return result;
    }

    /// <summary>Executes an operation regardless of any numbers.</summary>
    public OperationResult Execute(in Operation operation)
    {
        string keyspace = Encoding.Latin1.GetString(operation.Keyspace);
        string key = keyspace + "/" + Encoding.Latin1.GetString(operation.Key);
        long now = time.GetUtcNow().ToUnixTimeMilliseconds();
        Entry? entry = _entries.GetValueOrDefault(key);
        if (entry is { ExpiryUnixMs: > 0 } && entry.ExpiryUnixMs <= now)
            entry = null;
        switch (operation.Kind)
        {
            case OperationKind.Get:
            case OperationKind.Peek:
                ValuesRead += operation.Kind == OperationKind.Get && entry is not null ? 1 : 0;
                return entry is null ? Status(OperationStatus.NotFound) : Read(entry, operation.Kind == OperationKind.Get);
            case OperationKind.Set:
                return Set(operation, key, entry, now);
            case OperationKind.Delete:
                if (entry is null)
                    return Status(OperationStatus.NotFound);
                if (operation.Condition == WriteCondition.IfVersion && operation.Version != entry.Version)
                    return Status(OperationStatus.ConditionFailed);
                _entries.Remove(key);
                return Written(key, "deleted");
            case OperationKind.Expire:
                if (entry is null)
                    return Status(OperationStatus.NotFound);
                _entries[key] = entry with { ExpiryUnixMs = operation.TimeToLiveMs == 0 ? 0 : now + operation.TimeToLiveMs };
                return Written(key, "expiry");
            case OperationKind.Increment:
                return Increment(operation, key, entry, now);
            case OperationKind.Clear:
                string[] all = _entries.Keys.Where(k => k.StartsWith(keyspace + "/", StringComparison.Ordinal)).ToArray();
                foreach (string k in all)
                    _entries.Remove(k);
                Clears.Add((keyspace, Applied.Count));
                return new OperationResult { Number = all.Length };
            case OperationKind.Statistics:
                PooledBuffer packed = PooledBuffer.Rent(KeyspaceCounts.Length);
                new KeyspaceCounts(_entries.Keys.Count(k => k.StartsWith(keyspace + "/", StringComparison.Ordinal)), 1, 2, 3, 4, 5, 6, 7).Write(packed);
                return new OperationResult { HasValue = true, Value = packed.Span };
            default:
                return Scan(operation, key, keyspace);
        }
    }

    private OperationResult Set(in Operation operation, string key, Entry? entry, long now)
    {
        bool holds = operation.Condition switch
        {
            WriteCondition.IfAbsent => entry is null,
            WriteCondition.IfPresent => entry is not null,
            WriteCondition.IfVersion => entry?.Version == operation.Version,
            _ => true,
        };
        if (!holds)
            return entry is not null && operation.Flags.HasFlag(OperationFlags.ReturnExisting) ? Read(entry, true) with { Status = OperationStatus.ConditionFailed } : Status(OperationStatus.ConditionFailed);
        OperationResult written = Written(key, Encoding.Latin1.GetString(operation.Value));
        long expiry = operation.TimeToLiveMs == 0 ? 0 : now + operation.TimeToLiveMs;
        if (entry is not null && operation.Flags.HasFlag(OperationFlags.KeepExpiry))
            expiry = entry.ExpiryUnixMs;
        _entries[key] = new(operation.Value.ToArray(), written.Version, expiry);
        return written;
    }

    private OperationResult Increment(in Operation operation, string key, Entry? entry, long now)
    {
        long value = 0;
        if (entry is not null && (!Utf8Parser.TryParse(entry.Value, out value, out int read) || read != entry.Value.Length))
            return Status(OperationStatus.NotANumber);
        if (value > 0 && operation.Delta > long.MaxValue - value)
            return Status(OperationStatus.Overflow);
        value += operation.Delta;
        OperationResult written = Written(key, operation.Delta.ToString());
        long expiry = entry?.ExpiryUnixMs ?? (operation.TimeToLiveMs == 0 ? 0 : now + operation.TimeToLiveMs);
        _entries[key] = new(Encoding.ASCII.GetBytes(value.ToString()), written.Version, expiry);
        return written with { Number = value };
    }

    private OperationResult Scan(in Operation operation, string prefix, string keyspace)
    {
        PooledBuffer page = PooledBuffer.Rent(256);
        bool keysOnly = operation.Flags.HasFlag(OperationFlags.KeysOnly);
        ScanPageWriter writer = new(page, keysOnly);
        (string Key, Entry Entry)[] all = [.. _entries.Where(e => e.Key.StartsWith(prefix, StringComparison.Ordinal)).Select(e => (e.Key, e.Value))];
        ulong next = operation.Cursor;
        for (int i = 0; i < operation.EntriesMax && next < (ulong)all.Length && page.Length < operation.BytesMax; i++, next++)
        {
            (string key, Entry entry) = all[next];
            writer.Add(Encoding.Latin1.GetBytes(key[(keyspace.Length + 1)..]), entry.Value, entry.Version, entry.ExpiryUnixMs);
        }

        writer.End(next, next >= (ulong)all.Length);
        return new OperationResult { HasValue = true, Value = page.Span };
    }

    private OperationResult Written(string key, string token)
    {
        Applied.Add((key, token));
        return new OperationResult { Version = ((ulong)Epoch << 44) | (ulong)++_offset };
    }

    private static OperationResult Read(Entry entry, bool value) => new()
    {
        HasValue = value,
        Value = value ? entry.Value : default(ReadOnlySpan<byte>),
        Version = entry.Version,
        ExpiryUnixMs = entry.ExpiryUnixMs,
    };

    private static OperationResult Status(OperationStatus status) => new() { Status = status };
}
