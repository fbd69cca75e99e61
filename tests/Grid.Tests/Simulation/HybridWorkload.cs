using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Grid.Caching;
using Grid.Caching.Hybrid;
using Grid.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Grid.Tests.Simulation;

/// <summary>
/// Every client has a real <c>HybridCache</c> in front of a database. One client at a time raises a row's number and then invalidates its
/// entry. A read that starts after that has returned must not see a lower number.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Its timers are on the simulated clock, which ends with the run.")]
internal sealed class HybridWorkload : IWorkload
{
    public const string Keyspace = "hybrid-cache";

    private const int Rows = 4;

    /// <summary>The last row is never written to the grid.</summary>
    private static readonly HybridCacheEntryOptions OnlyLocal = new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
    private static readonly ServiceProvider Services = new ServiceCollection().BuildServiceProvider();

    private readonly World _world;
    private readonly SimRandom _random;
    private readonly Dictionary<SimClient, GridHybridCache> _caches = [];
    private readonly int[] _numbers = new int[Rows];
    private readonly int[] _invalidated = new int[Rows];
    private readonly List<SimClient> _calls = [];

    /// <summary>With a token that can be canceled, all callers of a load resume on its thread.</summary>
    private readonly CancellationTokenSource _never = new();
    private bool _isWriting;

    /// <summary>Whether a set or a clear can still take effect after later calls, which then promise nothing.</summary>
    private bool _isInDoubt;

    private HybridWorkload(World world)
    {
        _world = world;
        _random = world.RandomOf("hybrid caches");
        Think();
    }

    public bool IsIdle => _calls.TrueForAll(static client => client.Home is { Up: false });

    public static SimPlan AddTo(SimPlan plan) =>
        plan with { ThinkMs = 50, Script = static world => world.Workload = new HybridWorkload(world) };

    public void Check() => _world.Count("HybridChecked");

    private static string[] TagsOf(int row) => [$"tag{row % 2}"];

    private void Think() => _world.After(_random.Below(4000), null, () =>
    {
        if (_world.AreClientsStopped)
            return;
        Think();
        SimClient client = _random.Pick(_world.Clients);
        if (!client.IsOpen || client.Home is { Up: false } || client.Home?.FrozenUntilUs > _world.NowUs)
            return;
        if (!_caches.TryGetValue(client, out GridHybridCache? cache))
            _caches.Add(client, cache = Create(client));
        if (!cache.IsLeased || !(_world.Chaos || _random.Chance(0.1)) || _calls.Count(other => other == client) > 8)
            return;
        int row = _random.Below(Rows);
        _ = TrackAsync(client, !_isWriting && _random.Chance(0.1) ? WriteAsync(cache, row) : ReadAsync(client, cache, row));
    });

    private GridHybridCache Create(SimClient client) => new(
        client.Grid,
        Options.Create(new GridHybridCacheOptions { Keyspace = Keyspace, NewMark = _random.NextGuid }),
        Services,
        NullLogger<GridHybridCache>.Instance,
        client.Grid.TimeProvider,
        new PendingLoads(TaskCreationOptions.None));

    private async Task TrackAsync(SimClient client, Task call)
    {
        _calls.Add(client);
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _calls.Remove(client);
        if (!call.IsCompletedSuccessfully)
            _world.Fail($"A call of client {client.Id} on its HybridCache ends in an undocumented way: {call.Exception}");
    }

    private async Task ReadAsync(SimClient client, GridHybridCache cache, int row)
    {
        int least = _invalidated[row];
        ValueTask<string> read =
            cache.GetOrCreateAsync($"row{row}", row, QueryAsync, row == Rows - 1 ? OnlyLocal : null, TagsOf(row), _never.Token);
        _world.Count(read.IsCompleted ? "HybridHit" : "HybridMiss");
        int number = int.Parse(await read.ConfigureAwait(false), CultureInfo.InvariantCulture);
        if (number < least && !_isInDoubt && !_world.Oracles.Any(static oracle => oracle.HasHoles))
            _world.Fail($"Invariant H1: client {client.Id} reads {number} for row {row} after its invalidation at {least}.");
    }

    private ValueTask<string> QueryAsync(int row, CancellationToken token)
    {
        string number = $"{_numbers[row]}";
        TaskCompletionSource<string> query = new();
        _world.After(_random.Below(60_000), null, () => query.SetResult(number));
        return new(query.Task);
    }

    private async Task WriteAsync(GridHybridCache cache, int row)
    {
        _isWriting = true;
        int number = ++_numbers[row], choice = _random.Below(10);
        try
        {
            await (choice switch
            {
                < 4 => cache.RemoveAsync($"row{row}", _never.Token).AsTask(),
                < 7 => cache.RemoveByTagAsync(TagsOf(row)[0], _never.Token).AsTask(),
                < 9 => cache.SetAsync($"row{row}", $"{number}", options: null, TagsOf(row), _never.Token).AsTask(),
                _ => cache.RemoveByTagAsync("*", _never.Token).AsTask(),
            }).ConfigureAwait(false);
            _invalidated[row] = number;
            _world.Count("HybridInvalidated");
        }
        catch (GridException)
        {
            _isInDoubt |= choice >= 7;
        }

        _isWriting = false;
    }
}
