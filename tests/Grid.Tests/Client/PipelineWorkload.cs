using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Routing;

namespace Grid.Tests.Client;

/// <summary>One client's operations and their reported outcomes, compared with the shards' logs.</summary>
internal sealed class PipelineWorkload(SimulatedCluster cluster, Random dice)
{
    private const int Keys = 5;

    private static readonly string[] Keyspaces = ["k", "other"];

    private readonly List<Started> _started = [];

    /// <summary>The part of a clear that concerns each key. A keyspace is cleared only once, because the shards cannot tell clears apart.</summary>
    private readonly Dictionary<(string Keyspace, string Key), Started> _clears = [];

    /// <summary>Starts a call whose operations each have one key.</summary>
    /// <param name="readsMostly">Whether most calls are gets.</param>
    /// <param name="varies">Whether calls differ in their keyspace and durability.</param>
    public void StartOne(bool readsMostly, bool varies)
    {
        (CallOptions options, CancellationToken token) = DrawOptions(varies);
        string name = varies ? Keyspaces[dice.Next(2)] : Keyspaces[0];
        IKeyspace keyspace = cluster.Grid.GetKeyspace(name);
        switch (readsMostly && dice.Next(3) > 0 ? 5 : dice.Next(10))
        {
            case < 5:
                Started set = Add(name, isWrite: true);
                Watch(set, keyspace.SetAsync(Bytes(set.Key), Value(set.Id), default, options, token));
                break;
            case < 8:
                Started get = Add(name, isWrite: false);
                WatchRead(get, keyspace.GetAsync(Bytes(get.Key), options, token));
                break;
            case 8:
                Started[] sets = [Add(name, true), Add(name, true), Add(name, true)];
                WatchMany(sets, keyspace.SetManyAsync(
                    sets.Select(s => KeyValuePair.Create<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(Bytes(s.Key), Value(s.Id))).ToArray(), null, options, token), null);
                break;
            default:
                Started[] gets = [Add(name, false), Add(name, false)];
                WatchMany(gets, keyspace.GetManyAsync(gets.Select(s => new ReadOnlyMemory<byte>(Bytes(s.Key))).ToArray(), options, token),
                    static (s, value) => s.Read = Text(value));
                break;
        }
    }

    /// <summary>Starts a batch, a procedure that writes a key that it does not declare, or a clear.</summary>
    public void StartOnSeveralKeys()
    {
        (CallOptions options, CancellationToken token) = DrawOptions(varies: true);
        (string name, string key) = (Keyspaces[dice.Next(2)], DrawKey());
        int choice = dice.Next(30);
        if (choice == 0 && !_clears.ContainsKey((name, key)))
        {
            Started[] parts = [.. Enumerable.Range(0, Keys).Select(i => _clears[(name, $"key{i}")] = Add(name, true, $"key{i}"))];
            WatchAll(parts, cluster.Grid.GetKeyspace(name).ClearAsync(options, token));
        }
        else if (choice < 6)
        {
            Started set = Add(Keyspaces[dice.Next(2)], true, DrawNeighbor(key));
            WatchAll([set], cluster.Grid.GetKeyspace(name).CallAsync<string, string>("set", key, $"{set.Keyspace} {set.Key} {set.Id}", options, token));
        }
        else
        {
            string second = dice.Next(3) == 0 ? Keyspaces[dice.Next(2)] : name;
            StartBatch([Add(name, dice.Next(3) > 0, key), Add(second, dice.Next(3) > 0, DrawNeighbor(key))], options, token);
        }
    }

    public string? Judge()
    {
        if (_started.Find(static s => s.Outcome == Outcome.None) is { } open)
            return $"operation {open.Id} of {_started.Count} never ended, or in an undocumented way: {open.Error}";
        foreach (IGrouping<(string Keyspace, string Key), Started> key in _started.GroupBy(static s => (s.Keyspace, s.Key)))
        {
            if (JudgeKey(key, AppliedTo(key.Key.Keyspace, key.Key.Key), _clears.GetValueOrDefault(key.Key)?.Id) is { } violation)
                return violation;
        }

        return null;
    }

    private static string? JudgeKey(IEnumerable<Started> operations, List<int> applied, int? clear)
    {
        if (applied.Distinct().Count() != applied.Count)
            return "a write was applied twice: " + string.Join(",", applied);
        if (!applied.SequenceEqual(applied.Order()))
            return "writes were applied out of order: " + string.Join(",", applied);
        foreach (Started operation in operations)
        {
            bool there = applied.Contains(operation.Id);
            if (operation.Outcome == Outcome.Applied && operation.IsWrite && !there)
                return $"write {operation.Id} was acknowledged and not applied";
            if (operation.Outcome == Outcome.NotApplied && there)
                return $"write {operation.Id} was reported as not applied ({operation.Error}) and was";
            string? expected = applied.LastOrDefault(id => id < operation.Id) is > 0 and int last && last != clear ? $"{last}" : null;
            if (operation is { IsWrite: false, Outcome: Outcome.Applied } && operation.Read != expected)
                return $"read {operation.Id} out of order: it saw {operation.Read}, the last write before it was {expected}";
        }

        return null;
    }

    private List<int> AppliedTo(string keyspace, string key)
    {
        FakeShard shard = cluster.Shards[ShardOf(key)];
        IEnumerable<(int Position, int Id)> writes = shard.Applied.Index()
            .Where(write => write.Item.Key == $"{keyspace}/{key}")
            .Select(static write => (write.Index, Id(write.Item.Token)));
        IEnumerable<(int Position, int Id)> clears = shard.Clears
            .Where(clear => clear.Keyspace == keyspace)
            .Select(clear => (clear.After, _clears[(keyspace, key)].Id));
        return [.. clears.Concat(writes).OrderBy(static effect => effect.Position).Select(static effect => effect.Id)];
    }

    private (CallOptions Options, CancellationToken Token) DrawOptions(bool varies)
    {
        CallOptions options = new()
        {
            Timeout = TimeSpan.FromMilliseconds(dice.Next(30, 3000)),
            Durability = varies && dice.Next(25) == 0 ? Durability.Primary : null,
        };
        CancellationTokenSource? cancel = dice.Next(12) == 0 ? new() : null;
        if (cancel is not null)
            cluster.After(dice.Next(300), cancel.Cancel);
        return (options, cancel?.Token ?? default);
    }

    private string DrawKey() => $"key{dice.Next(Keys)}";

    private string DrawNeighbor(string key) => DrawKey() is var other && ShardOf(other) == ShardOf(key) ? other : DrawNeighbor(key);

    private int ShardOf(string key) => ShardHash.Shard(Bytes(key), cluster.Shards.Length);

    private Started Add(string keyspace, bool isWrite, string? key = null)
    {
        Started started = new(_started.Count + 1, keyspace, key ?? DrawKey(), isWrite);
        _started.Add(started);
        return started;
    }

    private void StartBatch(Started[] steps, CallOptions options, CancellationToken token)
    {
        GridBatch batch = new();
        List<(Started Step, GridBatchValue<GridValue<string>> Result)> gets = [];
        foreach (Started step in steps)
        {
            IKeyspace<string, string> keyspace = cluster.Grid.GetKeyspace<string, string>(step.Keyspace);
            if (step.IsWrite)
                batch.Set(keyspace, step.Key, $"{step.Id}");
            else
                gets.Add((step, batch.Get(keyspace, step.Key)));
        }

        WatchAll(steps, batch.ExecuteAsync(options, token), () => gets.ForEach(static get => get.Step.Read = get.Result.Value.Value?.Trim()));
    }

    /// <summary>Gives all parts of a call its outcome. A clear that failed on some shards may have been applied on others.</summary>
    private static async void WatchAll<T>(Started[] parts, ValueTask<T> call, Action? read = null)
    {
        try
        {
            await call.ConfigureAwait(false);
            read?.Invoke();
            Array.ForEach(parts, static part => part.Outcome = Outcome.Applied);
        }
        catch (GridManyException)
        {
            Array.ForEach(parts, static part => part.Outcome = Outcome.Unknown);
        }
        catch (Exception e)
        {
            Array.ForEach(parts, part => Note(part, e));
        }
    }

    private static async void Watch(Started started, ValueTask<SetResult> call)
    {
        try
        {
            SetResult result = await call.ConfigureAwait(false);
            started.Outcome = result.Applied ? Outcome.Applied : Outcome.Unknown;
        }
        catch (Exception e)
        {
            Note(started, e);
        }
    }

    private static async void WatchRead(Started started, ValueTask<byte[]?> call)
    {
        try
        {
            started.Read = Text(await call.ConfigureAwait(false));
            started.Outcome = Outcome.Applied;
        }
        catch (Exception e)
        {
            Note(started, e);
        }
    }

    private static async void WatchMany<T>(Started[] started, ValueTask<T[]> call, Action<Started, T>? read)
    {
        try
        {
            T[] results = await call.ConfigureAwait(false);
            for (int i = 0; i < started.Length; i++)
            {
                read?.Invoke(started[i], results[i]);
                started[i].Outcome = Outcome.Applied;
            }
        }
        catch (GridManyException e)
        {
            foreach (Started s in started)
                s.Outcome = s.IsWrite ? Outcome.Applied : Outcome.Unknown;
            foreach (GridFailure failure in e.Failures)
                Note(started[failure.Index], failure.Error);
        }
        catch (Exception e)
        {
            foreach (Started s in started)
                Note(s, e);
        }
    }

    private static void Note(Started started, Exception error)
    {
        started.Error = error.GetType().Name;
        started.Outcome = error is GridTimeoutException or GridUnavailableException or GridOverloadedException or GridNotEnoughReplicasException
            ? Outcome.NotApplied
            : error is GridIndeterminateException or OperationCanceledException ? Outcome.Unknown : Outcome.None;
        if (started.Outcome == Outcome.None)
            started.Error = error.ToString();
    }

    private static byte[] Bytes(string key) => Encoding.ASCII.GetBytes(key);

    private static byte[] Value(int id) => Encoding.ASCII.GetBytes(id + (id % 17 == 0 ? new string(' ', 2000) : ""));

    private static string? Text(byte[]? value) => value is null ? null : Encoding.ASCII.GetString(value).Trim();

    private static int Id(string token) => int.Parse(token.Trim(), CultureInfo.InvariantCulture);

    private enum Outcome
    {
        None,
        Applied,
        NotApplied,
        Unknown,
    }

    private sealed class Started(int id, string keyspace, string key, bool isWrite)
    {
        public int Id { get; } = id;

        public string Keyspace { get; } = keyspace;

        public string Key { get; } = key;

        public bool IsWrite { get; } = isWrite;

        public Outcome Outcome { get; set; }

        public string? Read { get; set; }

        public string Error { get; set; } = "";
    }
}
