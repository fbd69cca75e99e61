using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>
/// The workload of a client during an upgrade. It numbers its writes. Most set a key of their own, and the others add their number to one
/// collection of each type, in a transaction across shards.
/// </summary>
/// <remarks>
/// <see cref="PreviousRelease"/> also compiles this file against the previous client, so it may use only that release's API, and no xUnit.
/// </remarks>
internal sealed class UpgradeLoad
{
    /// <summary>The number of concurrent writes, one of which is a transaction.</summary>
    public const int WritesPerRound = 8;

    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    private readonly IGrid _grid;
    private readonly string _name;
    private readonly IKeyspace<long, long> _numbers;
    private readonly GridHash<long, long> _hash;
    private readonly GridList<long> _list;
    private readonly GridSet<long> _set;
    private readonly GridSortedSet<long> _sortedSet;
    private readonly GridStream<long> _stream;

    /// <param name="grid">The client.</param>
    /// <param name="name">The name of the load, from which the names of its keyspaces are derived.</param>
    public UpgradeLoad(IGrid grid, string name)
    {
        _grid = grid;
        _name = name;
        _numbers = grid.GetKeyspace<long, long>($"{name}-numbers");
        IKeyspace collections = grid.GetKeyspace($"{name}-collections");
        _hash = collections.GetHash<long, long>("hash");
        _list = collections.GetList<long>("list");
        _set = collections.GetSet<long>("set");
        _sortedSet = collections.GetSortedSet<long>("sorted set");
        _stream = collections.GetStream<long>("stream");
    }

    /// <summary>Writes until <paramref name="stop"/> is canceled, and completes the writes in flight.</summary>
    /// <param name="acknowledged">Receives the number of each acknowledged write.</param>
    /// <param name="failed">Receives a description of each failed call. A call may fail while a silo is away.</param>
    /// <param name="stop">Ends the load.</param>
    /// <exception cref="InvalidDataException">A read did not return the write that was acknowledged before it.</exception>
    public async Task RunAsync(Action<long> acknowledged, Action<string> failed, CancellationToken stop)
    {
        await UseEachKindOfKeyAsync(isWrite: true);
        using PeriodicTimer pace = new(Pace);
        for (long first = 0; !stop.IsCancellationRequested; first += WritesPerRound)
        {
            await Task.WhenAll(Enumerable.Range(0, WritesPerRound).Select(index => WriteAsync(first + index, acknowledged, failed)));
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Checks that the grid has these writes, and that no transaction took effect twice.</summary>
    /// <exception cref="InvalidDataException">A write is missing or repeated.</exception>
    public async Task VerifyAsync(IReadOnlyCollection<long> acknowledged)
    {
        await UseEachKindOfKeyAsync(isWrite: false);
        long[] keys = [.. acknowledged.Where(static number => !IsTransaction(number))];
        GridValue<long>[] values = await _numbers.GetManyAsync(keys);
        Expect("keys", keys, keys.Where((key, index) => values[index].Found && values[index].Value == key));

        long[] committed = [.. acknowledged.Where(IsTransaction)];
        Expect("hash", committed, (await _hash.GetAllAsync()).Select(static field => field.Value));
        Expect("list", committed, await _list.RangeAsync());
        Expect("set", committed, await _set.GetAllAsync());
        Expect("sorted set", committed, (await _sortedSet.RangeByRankAsync()).Select(static member => (long)member.Score));
        Expect("stream", committed, (await _stream.RangeAsync()).Select(static entry => entry.Value));
    }

    private static bool IsTransaction(long number) => number % WritesPerRound == 0;

    private static void Expect(string place, long[] acknowledged, IEnumerable<long> stored)
    {
        long[] found = [.. stored];
        long[] missing = [.. acknowledged.Except(found)];
        if (missing.Length > 0)
            throw new InvalidDataException($"Acknowledged writes are missing from the {place}: {string.Join(", ", missing)}.");
        long[] repeated = [.. found.CountBy(static number => number).Where(static pair => pair.Value > 1).Select(static pair => pair.Key)];
        if (repeated.Length > 0)
            throw new InvalidDataException($"Writes are repeated in the {place}: {string.Join(", ", repeated)}.");
    }

    /// <summary>Writes or verifies one key of each kind, in a keyspace of its own.</summary>
    private async Task UseEachKindOfKeyAsync(bool isWrite)
    {
        DateTime day = new(2027, 1, 2, 0, 0, 0, DateTimeKind.Unspecified);
        await Task.WhenAll(
            UseAsync("day", day),
            UseAsync("time", new DateTimeOffset(day, TimeSpan.FromHours(2))),
            UseAsync("price", 1.50m),
            UseAsync("weekday", DayOfWeek.Friday),
            UseAsync("pair", ("ada", 7)),
            UseAsync("twins", ("ada", "ada")),
            UseAsync("record", new Seat("north", 7)));

        async Task UseAsync<TKey>(string kind, TKey key)
            where TKey : notnull
        {
            IKeyspace<TKey, int> keyspace =
                _grid.GetKeyspace<TKey, int>($"{_name}-{kind}", new() { KeyEncoding = KeyEncoding.Serialized });
            if (isWrite)
                await keyspace.SetAsync(key, 1);
            else if (!await keyspace.ExistsAsync(key))
                throw new InvalidDataException($"The key {key} is missing from keyspace '{keyspace.Name}'.");
        }
    }

    private async Task WriteAsync(long number, Action<long> acknowledged, Action<string> failed)
    {
        try
        {
            if (IsTransaction(number))
            {
                await CommitAsync(number);
                acknowledged(number);
                return;
            }

            CallOptions options = new() { Durability = number % WritesPerRound == 1 ? Durability.Persisted : Durability.Replicated };
            await _numbers.SetAsync(number, number, options: options);
            acknowledged(number);
            GridValue<long> read = await _numbers.GetAsync(number);
            if (!read.Found || read.Value != number)
                throw new InvalidDataException($"Write {number} was acknowledged, but the next read did not return it.");
        }
        catch (Exception failure) when (failure is GridException or OrleansException)
        {
            failed($"Write {number}: {failure.GetType().Name}: {failure.Message}");
        }
    }

    private async Task CommitAsync(long number) => await _grid.RunTransactionAsync(transaction =>
    {
        transaction.Add(_hash, hash => hash.SetAsync(number, number));
        transaction.Add(_list, list => list.PushAsync(number));
        transaction.Add(_set, set => set.AddAsync(number));
        transaction.Add(_sortedSet, sortedSet => sortedSet.AddAsync(number, number));
        transaction.Add(_stream, stream => stream.AppendAsync(number));
        return Task.CompletedTask;
    });

    private sealed record Seat(string Block, int Number)
    {
        public string Label => $"{Block}/{Number}";
    }
}
