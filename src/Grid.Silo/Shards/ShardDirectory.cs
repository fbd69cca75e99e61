using System.Diagnostics.CodeAnalysis;
using Grid.Client.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.GrainDirectory;
using Orleans.Metadata;
using Orleans.Runtime.GrainDirectory;

namespace Grid.Silo.Shards;

/// <summary>
/// The grain directory for primaries, silo-bound grains and Grid's stateless workers. It stores nothing: the shard record decides where a
/// primary is, and the key decides where a silo-bound grain is.
/// </summary>
/// <remarks>
/// Orleans' directory cannot serve these grains. Until a paused silo is declared dead, its registrations stay valid and its partition of
/// the directory does not respond, so no primary could move. Duplicate activations are harmless: one that is in the wrong place finds that
/// out from the record and deactivates (<see cref="TakeoverAttempts"/>).
/// </remarks>
/// <param name="services">Resolved on use, because Orleans creates its directories before the services that this one needs.</param>
internal sealed class ShardDirectory(IServiceProvider services) : IGrainDirectory, IGrainDirectoryResolver
{
    /// <summary>The grain type of primaries.</summary>
    public const string ShardType = "grid-shard";

    private static readonly GrainType Shards = GrainType.Create(ShardType);

    private SiloMembership Membership => field ??= services.GetRequiredService<SiloMembership>();

    /// <summary>Returns the ID of a shard's grain.</summary>
    public static GrainId IdOf(int shard) => GrainId.Create(Shards, GrainIdKeyExtensions.CreateIntegerKey(shard));

    /// <summary>
    /// Selects this directory by placement strategy. A directory attribute would be published in the cluster manifest, where silos of
    /// earlier versions would find a directory name that they cannot resolve.
    /// </summary>
    public bool TryResolveGrainDirectory(
        GrainType grainType, GrainProperties? properties, [NotNullWhen(true)] out IGrainDirectory? grainDirectory)
    {
        string? placement = properties?.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.PlacementStrategy);

        // Orleans looks up even a stateless worker before its first call. Operators need these most while other silos are unreachable.
        bool isWorker = placement is "StatelessWorkerPlacement" && grainType.Value.AsSpan().StartsWith("grid-"u8);
        grainDirectory = isWorker || placement is nameof(ShardPlacement) or nameof(SiloBoundPlacement) ? this : null;
        return grainDirectory is not null;
    }

    /// <summary>Returns the silo that last reported the primary, so that finding it does not depend on the metadata store.</summary>
    /// <returns>Null if the placement director has to decide.</returns>
    public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult(SiloOf(grainId) is { } silo ? AddressOf(grainId, silo) : null);

    /// <summary>Accepts an activation, unless another silo confirms that it has the primary. Orleans then forwards the calls there.</summary>
    public async Task<GrainAddress?> Register(GrainAddress address)
    {
        // Orleans holds the activation's lock until the first await. Grain code must not run under it: it takes a copy's lock, whose
        // holder may be sending a call to this activation.
        await Task.Yield();
        if (SiloOf(address.GrainId) is not { } silo || silo == Membership.Local)
            return address;
        TimeSpan timeout = TimeSpan.FromMilliseconds(services.GetRequiredService<IOptions<GridOptions>>().Value.PollTimeoutMs);
        int shard = (int)address.GrainId.GetIntegerKey();
        bool isThere = await services.GetRequiredService<ShardPolls>().AskAsync(shard, silo, timeout) is { HasPrimary: true };
        return isThere ? AddressOf(address.GrainId, silo) : address;
    }

    public Task Unregister(GrainAddress address) => Task.CompletedTask;

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;

    private string? SiloOf(GrainId grain) =>
        grain.Type == Shards
        && grain.TryGetIntegerKey(out long shard, out _)
        && shard is >= 0 and < ClusterInfo.ShardCountMax
        && SiloOf((int)shard) is { } silo
        && Membership.Current.Active.Contains(silo)
            ? silo
            : null;

    private string? SiloOf(int shard)
    {
        string? reported = services.GetRequiredService<PrimaryMap>().SiloOf(shard);
        return reported == Membership.Local ? reported : services.GetRequiredService<PrimaryHints>().Find(shard) ?? reported;
    }

    private GrainAddress AddressOf(GrainId grain, string silo) =>
        new() { GrainId = grain, SiloAddress = SiloAddress.FromParsableString(silo), MembershipVersion = Membership.Current.Version };
}
