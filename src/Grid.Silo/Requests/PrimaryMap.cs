using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Primaries;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Requests;

/// <summary>
/// Caches the locations of the primaries by polling the silos twice a second and tracking membership changes. The map is only a hint that
/// saves a hop: a silo forwards misdirected batches.
/// </summary>
internal sealed partial class PrimaryMap(
    LocalShards shards,
    SiloTransport transport,
    IGridSiloServiceClient silos,
    SiloMembership membership,
    ISiloVersions versions,
    IOptions<GridOptions> options,
    TimeProvider time,
    ILogger<PrimaryMap> logger) : SiloLoop
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(500);

    private readonly PrimaryLocations _locations = new();
    private string?[] _siloOfShard = [];
    private string?[] _nextHops = [];

    /// <summary>Occurs after each update, even if nothing has changed. Handlers must not block.</summary>
    public event Action? Updated;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Returns the silo of a shard's primary, or null if it is unknown.</summary>
    public string? SiloOf(int shard)
    {
        if (shards.Find(shard) is not null)
            return membership.Local;
        string?[] map = Volatile.Read(ref _siloOfShard);
        return (uint)shard < (uint)map.Length ? map[shard] : null;
    }

    /// <summary>Returns the silo to which requests for a remote primary are sent: its own, or one that can reach it. Null if unknown.</summary>
    public string? NextHopOf(int shard)
    {
        string?[] nextHops = Volatile.Read(ref _nextHops);
        return (uint)shard < (uint)nextHops.Length ? nextHops[shard] : null;
    }

    /// <inheritdoc cref="PrimaryLocations.ReportedBy"/>
    public int[] ReportedBy(string silo)
    {
        lock (_locations)
            return _locations.ReportedBy(silo);
    }

    /// <summary>Returns the routing information for clients.</summary>
    public FrontInfo Describe()
    {
        string[] active = [.. membership.Current.Active];
        int[] map = new int[options.Value.ShardCount];
        for (int shard = 0; shard < map.Length; shard++)
            map[shard] = Array.IndexOf(active, SiloOf(shard));
        return new FrontInfo(membership.Local, active, map);
    }

    /// <summary>Polls the other silos now.</summary>
    public async Task RefreshAsync()
    {
        await Task.WhenAll(membership.Current.Active.Where(silo => silo != membership.Local).Select(AskAsync));
        Update();
    }

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, KeepAsync, WatchAsync);

    private async Task KeepAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(PollPeriod, AlignedTime.Of(time));
        do
            await RefreshAsync();
        while (await timer.WaitForNextTickAsync(stopping));
    }

    /// <summary>Removes dead silos from the map. Their shards are reached by plain grain calls until the new locations are known.</summary>
    private async Task WatchAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
            Update();
    }

    private async Task AskAsync(string silo)
    {
        int[]? primaries = await silos.AskAsync(silo, static there => there.GetReignsAsync(), PollPeriod, LogSilent);
        string[] relays;
        lock (_locations)
        {
            if (primaries is not null)
            {
                _locations.OnAnswer(silo, primaries);
                return;
            }

            if (!_locations.OnMiss(silo))
                return;
            relays = [.. _locations.Responsive.Where(relay => versions.Supports(relay, FormatLevels.Fourth))];
        }

        int[][] seen = await Task.WhenAll(relays.Select(relay => AskRelayAsync(relay, silo)));
        int found = Array.FindIndex(seen, static shards => shards.Length > 0);
        lock (_locations)
            _locations.OnDetour(silo, found < 0 ? null : relays[found], found < 0 ? [] : seen[found]);
    }

    private async Task<int[]> AskRelayAsync(string relay, string silo) =>
        await silos.AskAsync(relay, there => there.GetReignsOfAsync(silo), PollPeriod, LogSilent) ?? [];

    private void Update()
    {
        lock (_locations)
        {
            (string?[] map, string?[] nextHops) = _locations.Map(membership.Current.Active, options.Value.ShardCount);
            Volatile.Write(ref _siloOfShard, map);
            Volatile.Write(ref _nextHops, nextHops);
            transport.SetSilos(nextHops);
        }

        Updated?.Invoke();
    }

    [LoggerMessage(EventId = 2602, Level = LogLevel.Debug, Message = "Failed to poll silo {Silo} for its primaries: {Reason}")]
    private partial void LogSilent(string silo, string reason);
}
