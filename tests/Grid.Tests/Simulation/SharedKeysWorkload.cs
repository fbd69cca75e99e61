using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Formats.Operations;
using Grid.Histories;

namespace Grid.Tests.Simulation;

/// <summary>Calls on keys that all clients share: strings, counters, transfers between accounts that start at zero, and queues.</summary>
internal sealed class SharedKeysWorkload(World world, SimClient client)
{
    private const int Accounts = 4;

    private readonly SimRandom _random = client.Random;
    private readonly List<ulong> _versionsSeen = [1];

    public void Start(int shard, bool isWrite, CallOptions options)
    {
        if (world.Plan.Commands && _random.Chance(isWrite ? 0.7 : 0.2))
        {
            if (!isWrite)
                Audit(shard, options);
            else if (_random.Chance(0.2))
                Transfer(shard, options);
            else
                UseQueue(shard, options);
            return;
        }

        (string keyspace, string key) = (_random.Chance(0.5) ? "ks0" : "ks1", world.KeyOf(shard, _random.Below(world.Plan.Keys)));
        if (world.Plan.Transactions > 0 && _random.Chance(0.4))
            RunAcrossShards(shard, keyspace, isWrite, options);
        else if (isWrite)
            Write(shard, keyspace, key, options);
        else
            Read(shard, keyspace, key, _random.Chance(0.15) ? options with { ReadMode = ReadMode.Primary } : options);
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static HistoryOutcome DoneIf(bool isFound) => isFound ? HistoryOutcome.Done : HistoryOutcome.Absent;

    private static async ValueTask<bool> ScanAsync(IKeyspace keyspace, CallOptions options)
    {
        await foreach (var _ in keyspace.ScanAsync(new ScanOptions { PageEntries = 100, PageBytes = 1 << 20 }, options).ConfigureAwait(false))
        {
            // The oracle checks the pages as they leave the primaries.
        }

        return true;
    }

    private void Write(int shard, string name, string key, CallOptions options)
    {
        IKeyspace keyspace = client.Grid.GetKeyspace(name);
        SimCall call;
        switch (_random.NextFraction())
        {
            case < 0.63:
                call = client.Begin(shard, OperationKind.Set, name, key, options);
                call.Set = DrawSetOptions();
                client.Track([call], keyspace.SetAsync(Bytes(key), Bytes(client.DrawValue(call)), call.Set, options), result =>
                    (call.Outcome, call.Version) = result.Applied ? (HistoryOutcome.Done, Remember(result.Version)) : (HistoryOutcome.Failed, 0));
                break;
            case < 0.84:
                call = client.Begin(shard, OperationKind.Delete, name, key, options);
                client.Track([call], keyspace.DeleteAsync(Bytes(key), options), found => call.Outcome = DoneIf(found));
                break;
            case < 0.94:
                call = client.Begin(shard, OperationKind.Increment, "counters", world.KeyOf(shard, _random.Below(3)), options);
                client.Track([call], client.Grid.GetKeyspace("counters").IncrementAsync(Bytes(call.Key), options: options), count => call.Number = count);
                break;
            case > 0.985 when _random.Below(world.Plan.Shards) == 0:
                client.Track(BeginOnAllShards(OperationKind.Clear, name, options), keyspace.ClearAsync(options));
                break;
            default:
                call = client.Begin(shard, OperationKind.Expire, name, key, options);
                call.Set = SetOptions.ExpireAfter(TimeSpan.FromMilliseconds(_random.Between(50, 800)));
                client.Track([call], keyspace.ExpireAsync(Bytes(key), call.Set.TimeToLive!.Value, options), found => call.Outcome = DoneIf(found));
                break;
        }
    }

    private void Read(int shard, string name, string key, CallOptions options)
    {
        IKeyspace keyspace = client.Grid.GetKeyspace(name);
        SimCall call;
        switch (_random.NextFraction())
        {
            // Before the client is open, these two continue on the thread pool.
            case < 0.04 when client.IsOpen && _random.Below(world.Plan.Shards) == 0:
                client.Track(BeginOnAllShards(OperationKind.Statistics, name, options), keyspace.GetStatisticsAsync(options));
                break;
            case < 0.08 when client.IsOpen && _random.Below(world.Plan.Shards) == 0:
                call = client.Begin(shard, OperationKind.Scan, name, "", options);
                call.OutlastsTimeout = true;
                client.Track([call], ScanAsync(keyspace, options));
                break;
            case < 0.15:
                call = client.Begin(shard, OperationKind.Peek, $"new{_random.Below(4)}", key, options);
                client.Track([call], client.Grid.GetKeyspace(call.Keyspace).ExistsAsync(Bytes(key), options), found => call.Outcome = DoneIf(found));
                break;
            default:
                call = client.Begin(shard, OperationKind.Get, name, key, options);
                client.Track([call], keyspace.GetEntryAsync(Bytes(key), options), entry =>
                {
                    call.Outcome = DoneIf(entry.Found);
                    if (!entry.Found)
                        return;
                    (call.Found, call.Version) = (Encoding.UTF8.GetString(entry.Value!), Remember(entry.Version));
                    call.ExpiresAtMs = entry.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0;
                });
                break;
        }
    }

    /// <summary>Gets or sets a key on each of two shards in a batch, whose locks then meet all other operations, expiry and eviction.</summary>
    private void RunAcrossShards(int home, string name, bool isWrite, CallOptions options)
    {
        IKeyspace<string, string> keyspace = client.Grid.GetKeyspace<string, string>(name);
        GridBatch batch = new();
        List<SimCall> parts = [];
        List<(SimCall Call, GridBatchValue<GridValue<string>> Result)> gets = [];
        int reader = _random.Below(3);
        foreach (int shard in (int[])[home, (home + _random.Between(1, world.Plan.Shards - 1)) % world.Plan.Shards])
        {
            bool isSet = isWrite && parts.Count != reader;
            SimCall call = client.Begin(shard, isSet ? OperationKind.Set : OperationKind.Get, name, world.KeyOf(shard, _random.Below(world.Plan.Keys)), options);
            parts.Add(call);
            if (isSet)
                batch.Set(keyspace, call.Key, client.DrawValue(call));
            else
                gets.Add((call, batch.Get(keyspace, call.Key)));
        }

        client.Track([.. parts], batch.ExecuteAsync(options), _ =>
            gets.ForEach(static get => (get.Call.Outcome, get.Call.Found) = (DoneIf(get.Result.Value.Found), get.Result.Value.Value)));
    }

    private SetOptions DrawSetOptions()
    {
        SetOptions set = _random.Below(12) switch
        {
            0 => SetOptions.IfAbsent,
            1 => SetOptions.IfPresent,
            2 => SetOptions.IfVersion(_random.Pick(_versionsSeen)),
            _ => default,
        };
        return _random.Chance(0.15)
            ? set with { TimeToLive = TimeSpan.FromMilliseconds(_random.Between(30, 2000)) }
            : set with { KeepTimeToLive = _random.Chance(0.1) };
    }

    private void Transfer(int shard, CallOptions options)
    {
        IKeyspace<string, string> bank = client.Grid.GetKeyspace<string, string>(SimCommands.Bank);
        int from = _random.Below(Accounts), to = (from + _random.Between(1, Accounts - 1)) % Accounts;
        GridBatch batch = new();
        batch.Increment(bank, world.KeyOf(shard, $"a{from}"), -10);
        batch.Increment(bank, world.KeyOf(shard, $"a{to}"), 10);
        client.Track([client.Begin(shard, OperationKind.WriteCommand, SimCommands.Bank, $"a{from}", options)], batch.ExecuteAsync(options));
    }

    private void Audit(int shard, CallOptions options)
    {
        IKeyspace<string, string> bank = client.Grid.GetKeyspace<string, string>(SimCommands.Bank);
        GridBatch batch = new();
        GridBatchValue<GridValue<string>>[] balances = [.. Enumerable.Range(0, Accounts).Select(i => batch.Get(bank, world.KeyOf(shard, $"a{i}")))];
        SimCall call = client.Begin(shard, OperationKind.ReadCommand, SimCommands.Bank, "a0", options);
        client.Track([call], batch.ExecuteAsync(options), _ =>
        {
            long total = balances.Sum(static balance => long.Parse(balance.Value.OrElse("0"), CultureInfo.InvariantCulture));
            if (total != 0)
                world.Fail($"Invariant 18: {call} shows a total of {total}.");
        });
    }

    /// <summary>One queue is mostly empty, and the other grows into a tree.</summary>
    private void UseQueue(int shard, CallOptions options)
    {
        IKeyspace queues = client.Grid.GetKeyspace(SimCommands.Queues);
        int choice = _random.Below(10);
        if (choice == 9 && _random.Below(20 * world.Plan.Shards) == 0)
        {
            client.Track(BeginOnAllShards(OperationKind.Clear, SimCommands.Queues, options), queues.ClearAsync(options));
            return;
        }

        (string name, string other) = choice is 0 or 3 or 4 or 5 or 9 ? ("short", "long") : ("long", "short");
        GridList<string> queue = queues.GetList<string>(world.KeyOf(shard, name));
        SimCall call = client.Begin(shard, OperationKind.WriteCommand, SimCommands.Queues, name, options);
        call.OutlastsTimeout = choice >= 3;
        if (choice < 3)
            client.Track([call], queue.PushAsync(client.DrawValue(call), options: options));
        else if (choice < 7)
            client.Track([call], queue.PopAsync(options: options), element => call.Found = element.Value);
        else
            client.Track([call], queue.MoveAsync(queues.GetList<string>(world.KeyOf(shard, other)), options: options));
    }

    private SimCall[] BeginOnAllShards(OperationKind kind, string keyspace, CallOptions options) =>
        [.. Enumerable.Range(0, world.Plan.Shards).Select(shard => client.Begin(shard, kind, keyspace, "", options))];

    private ulong Remember(ulong version)
    {
        if (_versionsSeen.Count < 50)
            _versionsSeen.Add(version);
        return version;
    }
}
