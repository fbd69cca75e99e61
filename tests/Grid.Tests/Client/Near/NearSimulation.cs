using System.Globalization;
using System.Text;
using Grid.Client.Near;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Core.Tests.Replication.Transactions;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>
/// Runs a <see cref="NearStore"/> against three real primaries, and compares every hit with the history of its key. From a seed, it delays
/// and loses requests, replies and the messages of transactions, starts new terms, and overflows the backlog and the cache.
/// </summary>
internal sealed class NearSimulation
{
    private const int Shards = 3;
    private const int StepMs = 50;
    private const int CapacityBytes = 4000;

    /// <summary>The client's clock has another origin than those of the primaries.</summary>
    private const long ClientAheadMs = 777_000;

    private readonly ShardGroup _group = new(new PrimaryOptions { Replicas = 0, BacklogBytesMax = 20_000 });
    private readonly Dictionary<string, List<Write>> _histories = [];
    private readonly List<(Func<bool> IsReady, Action Run)> _pending = [];
    private readonly Random _random;
    private readonly NearStore _store;
    private readonly NearName _name;
    private readonly NearShard[] _shards;
    private readonly string[] _keys;
    private int _values;

    public NearSimulation(int seed)
    {
        _random = new Random(seed);
        _store = new NearStore(CapacityBytes, seed);
        _name = _store.NameOf("ks");
        _shards = [.. Enumerable.Range(0, Shards).Select(shard => new NearShard(_name, shard))];
        _keys = [.. Enumerable.Range(0, Shards * _random.Next(2, 10)).Select(static key => $"{key % Shards}k{key}")];
        foreach (string key in _keys)
            _histories[key] = [new Write(null, null)];
    }

    public int Hits { get; private set; }

    public NearStore Store => _store;

    private long NowMs => _group[0].Ms + ClientAheadMs;

    public void Run(int steps)
    {
        Array.ForEach(_shards, Poll);
        for (int step = 0, messagesHeldUntil = 0; step < steps; step++)
        {
            if (_random.Next(25) == 0)
                messagesHeldUntil = step + _random.Next(20);
            for (int i = 0; i < 12; i++)
            {
                Act();
                while (_pending.FindIndex(static one => one.IsReady()) is >= 0 and var index)
                {
                    Action run = _pending[index].Run;
                    _pending.RemoveAt(index);
                    run();
                }

                _group.Deliver(envelope => step < messagesHeldUntil && envelope.Kind == Grid.Formats.Transactions.TransactionMessageKind.Commit);
                Assert.InRange(_store.Usage.Bytes, 0, CapacityBytes);
            }

            for (int shard = 0; shard < Shards; shard++)
                _group[shard].Wait(StepMs);
        }

        Array.ForEach(_shards, _store.Close);
        Assert.Equal((0, 0), (_store.Usage.Entries, _store.Usage.Bytes));
    }

    private static byte[] BytesOf(string key) => Encoding.UTF8.GetBytes(key);

    private static OperationResult ResultOf(Result result) => new()
    {
        Status = result.Status,
        HasValue = result.Value is not null,
        Value = result.Bytes,
        Version = result.Version,
        ExpiryUnixMs = result.ExpiryUnixMs,
        Number = result.Number,
    };

    private void Act()
    {
        (string key, string other) = (_keys[_random.Next(_keys.Length)], _keys[_random.Next(_keys.Length)]);
        string value = (++_values).ToString(CultureInfo.InvariantCulture);
        int shard = key[0] - '0';
        switch (_random.Next(1000))
        {
            case < 30:
                Begin(shard, Op.Set(key, value), [key], value);
                break;
            case < 50:
                Begin(shard, Op.Set(key, value), [key], value, isOwn: true);
                break;
            case < 60:
                Begin(shard, Op.Delete(key), [key], null);
                break;
            case < 75:
                Begin(shard, Op.Set(key, value) with { TimeToLiveMs = _random.Next(1, 800) }, [key], value);
                break;
            case < 105 when other != key:
                Begin(shard, ShardGroup.Batch($"SET {key} {value}", $"SET {other} {value}"), [key, other], value);
                break;
            case < 108:
                Begin(shard, Op.Clear(), [.. _keys.Where(one => one[0] == key[0])], null);
                break;
            case < 111:
                _group.Restart(shard);
                break;
            case < 116:
                for (int i = 0; i < 8; i++)
                    _group.Begin(Op.Set($"{shard}filler", new string('x', 20_000)) with { Keyspace = "other" });
                break;
            default:
                Read(key, stalenessMs: _random.Next(4) == 0 ? 5000 : _random.Next(100, 600));
                break;
        }
    }

    /// <summary>Starts a write, unless one of its keys has another in flight. The order of each key's writes is therefore known.</summary>
    private void Begin(int shard, Op operation, string[] keys, string? value, bool isOwn = false)
    {
        if (Array.Exists(keys, key => _histories[key][^1].Ticket is { IsWaiting: true }))
            return;
        Ticket ticket = _group.Begin(shard, [operation], client: 1_000_000 + (ulong)_values, firstOperation: 1);
        Write write = new(value, ticket) { IsOwn = isOwn, TimeToLiveMs = operation.TimeToLiveMs };
        Array.ForEach(keys, key => _histories[key].Add(write));
        if (isOwn)
            _store.Invalidate(_name, BytesOf(keys[0]));
        _pending.Add((() => !ticket.IsWaiting, () =>
        {
            if (ticket.Done is { Status: BatchStatus.Ok, Results: [{ Status: OperationStatus.Ok } result] } && result.Value?[0] != '-')
                write.AcknowledgedAtMs = NowMs;
        }
        ));
    }

    private void Read(string key, int stalenessMs)
    {
        if (_store.Find(_name, BytesOf(key), OperationKind.Get, stalenessMs, NowMs) is { } entry)
        {
            Hits++;
            Check(key, entry.Value is null ? null : Encoding.UTF8.GetString(entry.Value), stalenessMs);
        }
        else if (_store.BeginFill(_shards[key[0] - '0'], BytesOf(key), OperationKind.Get, NowMs) is { } placeholder)
        {
            Call(() => _group.Begin(Op.Get(key)), result =>
            {
                if (result is not null)
                    _store.EndFill(placeholder, ResultOf(result));
            });
        }
    }

    /// <summary>Asserts that the value was current within the staleness, has not expired, and is not older than the client's own writes.</summary>
    private void Check(string key, string? value, int stalenessMs)
    {
        List<Write> history = _histories[key];
        int oldest = Math.Max(0, history.FindLastIndex(IsRequired));
        bool isExplained = history.Skip(oldest).Any(write => value is null
            ? write.Value is null || write.TimeToLiveMs != 0
            : write.Value == value && !(write.TimeToLiveMs != 0 && write.AcknowledgedAtMs <= NowMs - write.TimeToLiveMs));
        if (!isExplained)
            Assert.Fail($"At {NowMs}, '{key}' is '{value}' within {stalenessMs} ms. Its writes: {string.Join("; ", history.TakeLast(6))}");

        bool IsRequired(Write write) => write.AcknowledgedAtMs < NowMs - stalenessMs || (write.IsOwn && write.IsAcknowledged);
    }

    private void Poll(NearShard shard)
    {
        Operation poll = shard.CreatePoll(isUrgent: _random.Next(5) != 0);
        long sentAtMs = NowMs;
        Op request = Op.Changes(poll.Cursor, poll.Delta) with { Flags = poll.Flags, EntriesMax = _random.Next(4) == 0 ? 1 : 100 };
        Call(() => _group[shard.Number].Execute(Requests.Build([request], client: 5, shard: shard.Number)), result =>
        {
            Assert.True(result is null || _store.Apply(shard, ResultOf(result), sentAtMs));
            _pending.Add((After(StepMs), () => Poll(shard)));
        });
    }

    /// <summary>Delays a request and its reply. The result is null if the request was rejected or the reply is lost.</summary>
    private void Call(Func<Ticket> send, Action<Result?> receive) => _pending.Add((After(DrawDelayMs()), () =>
    {
        Ticket ticket = send();
        _pending.Add((() => !ticket.IsWaiting, () => _pending.Add((After(DrawDelayMs()), () =>
            receive(ticket.Done.Status == BatchStatus.Ok && _random.Next(20) != 0 ? ticket.Done.Only : null)))));
    }
    ));

    private int DrawDelayMs() => _random.Next(6) == 0 ? _random.Next(700) : 0;

    private Func<bool> After(long delayMs)
    {
        long atMs = NowMs + delayMs;
        return () => NowMs >= atMs;
    }

    private sealed record Write(string? Value, Ticket? Ticket)
    {
        public bool IsOwn { get; init; }

        public long TimeToLiveMs { get; init; }

        public long AcknowledgedAtMs { get; set; } = long.MaxValue;

        public bool IsAcknowledged => AcknowledgedAtMs != long.MaxValue;
    }
}
