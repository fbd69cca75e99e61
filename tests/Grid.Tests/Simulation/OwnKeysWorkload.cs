using System.Text;
using Grid.Client;
using Grid.Formats.Operations;
using Grid.Histories;

namespace Grid.Tests.Simulation;

/// <summary>
/// Calls of every shape on a few keys that only one client uses, with short timeouts and cancellation. Although no call is awaited, the
/// writes of a key must take effect in the order of their calls, and each read must see the last write before it.
/// </summary>
internal sealed class OwnKeysWorkload(World world, SimClient client)
{
    /// <summary>The start of the names of these keyspaces.</summary>
    public const string Prefix = "own";

    private const int KeysPerShard = 3;

    private readonly SimRandom _random = client.Random;
    private readonly string[] _keyspaces = [$"{Prefix}{client.Id}a", $"{Prefix}{client.Id}b"];

    /// <summary>The first call of each keyspace's clear. A keyspace is cleared only once, because the log does not tell clears apart.</summary>
    private readonly Dictionary<string, long> _clears = [];

    public void Start(int shard, bool isWrite, CallOptions options)
    {
        if (_random.Chance(world.Plan.ShortTimeouts))
            options = options with { Timeout = TimeSpan.FromMilliseconds(_random.Between(5, 600)) };
        CancellationToken token = DrawCancellation();
        string name = _random.Pick(_keyspaces);
        switch (_random.NextFraction())
        {
            case < 0.1 when isWrite:
                SetMany([shard, _random.Below(world.Plan.Shards), shard], name, options, token);
                break;
            case < 0.1:
                GetMany([shard, _random.Below(world.Plan.Shards)], name, options, token);
                break;
            case < 0.25:
                RunBatch(shard, name, isWrite, options, token);
                break;
            case < 0.33 when isWrite:
                CallProcedure(shard, name, options, token);
                break;
            case > 0.99 when isWrite && !_clears.ContainsKey(name):
                SimCall[] parts = [.. Enumerable.Range(0, world.Plan.Shards).Select(each => client.Begin(each, OperationKind.Clear, name, "", options))];
                _clears.Add(name, parts[0].Id);
                client.Track(parts, client.Grid.GetKeyspace(name).ClearAsync(options, token));
                break;
            case var _ when isWrite:
                SimCall set = Begin(shard, name, isWrite, options);
                client.Track([set], client.Grid.GetKeyspace(name).SetAsync(Bytes(set.Key), Bytes(set.Value), default, options, token));
                break;
            default:
                SimCall get = Begin(shard, name, isWrite, options);
                client.Track([get], client.Grid.GetKeyspace(name).GetAsync(Bytes(get.Key), options, token), value => get.Found = Text(value));
                break;
        }
    }

    /// <summary>Checks the calls on one shard against its committed log.</summary>
    public void Check(List<SimCall> calls, IReadOnlyList<KeyWrite> committed)
    {
        foreach (IGrouping<(string Keyspace, string Key), SimCall> key in calls
            .Where(call => call.Key != "" && _keyspaces.Contains(call.Keyspace))
            .GroupBy(static call => (call.Keyspace, call.Key)))
        {
            long clear = _clears.GetValueOrDefault(key.Key.Keyspace);
            List<long> applied = [.. committed
                .Where(write => write.Keyspace == key.Key.Keyspace && (write.IsClear || write.Key == key.Key.Key))
                .Select(write => write.IsClear ? clear : write.Call)];
            if (!applied.SequenceEqual(applied.Order()))
                throw world.Violation($"Invariant 10: the calls of client {client.Id} on {key.Key} took effect in the order {string.Join(", ", applied)}.");
            foreach (SimCall read in key.Where(static call => call is { IsWrite: false, Outcome: HistoryOutcome.Done }))
            {
                string? expected = applied.FindLast(id => id < read.Id) is > 0 and long last && last != clear ? $"{client.Id}:{last}:" : null;
                if (read.Found?.TrimEnd('.') != expected)
                    throw world.Violation($"Invariant 10: {read} saw '{read.Found?.TrimEnd('.')}', but the last write before it is '{expected}'.");
                world.Count("OrderedRead");
            }
        }
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string? Text(byte[]? value) => value is null ? null : Encoding.UTF8.GetString(value);

    private CancellationToken DrawCancellation()
    {
        if (!_random.Chance(world.Plan.ShortTimeouts / 3))
            return default;
        CancellationTokenSource source = new();
        world.After(_random.Below(_random.Chance(0.5) ? 3000 : 300_000), client.Home, source.Cancel);
        return source.Token;
    }

    private string DrawKey(int shard) => world.KeyOf(shard, $"p{_random.Below(KeysPerShard)}");

    private SimCall Begin(int shard, string keyspace, bool isWrite, CallOptions options)
    {
        SimCall call = client.Begin(shard, isWrite ? OperationKind.Set : OperationKind.Get, keyspace, DrawKey(shard), options);
        if (isWrite)
            client.DrawValue(call);
        return call;
    }

    private void SetMany(int[] shards, string name, CallOptions options, CancellationToken token)
    {
        SimCall[] sets = [.. shards.Select(shard => Begin(shard, name, isWrite: true, options))];
        KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[] entries =
            [.. sets.Select(static set => new KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(Bytes(set.Key), Bytes(set.Value)))];
        client.Track(sets, client.Grid.GetKeyspace(name).SetManyAsync(entries, null, options, token), isAtomic: false);
    }

    private void GetMany(int[] shards, string name, CallOptions options, CancellationToken token)
    {
        SimCall[] gets = [.. shards.Select(shard => Begin(shard, name, isWrite: false, options))];
        ReadOnlyMemory<byte>[] keys = [.. gets.Select(static get => Bytes(get.Key))];
        client.Track(gets, client.Grid.GetKeyspace(name).GetManyAsync(keys, options, token), Keep, isAtomic: false);

        void Keep(byte[]?[] values)
        {
            for (int i = 0; i < gets.Length; i++)
                gets[i].Found = Text(values[i]);
        }
    }

    /// <summary>Runs two steps atomically. The second one, which does not route the batch, may be in another keyspace or shard.</summary>
    private void RunBatch(int shard, string name, bool isWrite, CallOptions options, CancellationToken token)
    {
        SimCall first = Begin(shard, name, isWrite && _random.Chance(0.6), options);
        SimCall second = Begin(world.Plan.Transactions > 0 ? _random.Below(world.Plan.Shards) : shard, _random.Chance(0.3) ? _random.Pick(_keyspaces) : name, isWrite, options);

        // The log has only the last value that a batch gives a key.
        if (first.IsWrite && (first.Keyspace, first.Key) == (second.Keyspace, second.Key))
            first.Outcome = HistoryOutcome.Unknown;
        GridBatch batch = new();
        List<(SimCall Step, GridBatchValue<GridValue<string>> Result)> gets = [];
        foreach (SimCall step in (SimCall[])[first, second])
        {
            IKeyspace<string, string> keyspace = client.Grid.GetKeyspace<string, string>(step.Keyspace);
            if (step.IsWrite)
                batch.Set(keyspace, step.Key, step.Value);
            else
                gets.Add((step, batch.Get(keyspace, step.Key)));
        }

        client.Track([first, second], batch.ExecuteAsync(options, token), _ => gets.ForEach(static get => get.Step.Found = get.Result.Value.Value));
    }

    /// <summary>Calls a procedure that sets a key that it does not declare.</summary>
    private void CallProcedure(int shard, string name, CallOptions options, CancellationToken token)
    {
        SimCall set = Begin(shard, _random.Pick(_keyspaces), isWrite: true, options);
        string procedure = _random.Chance(world.Plan.LongProcedures) ? SimCommands.SetSlowly : SimCommands.Set;
        string argument = $"{set.Keyspace} {set.Key} {set.Value}";
        client.Track([set], client.Grid.GetKeyspace(name).CallAsync<string, string>(procedure, DrawKey(shard), argument, options, token));
    }
}
