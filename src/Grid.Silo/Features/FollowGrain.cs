using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Security;
using Grid.Silo.Features;
using Grid.Silo.Keyspaces;
using Orleans.Concurrency;
using FollowLink = Grid.Following.Links.FollowLink;

namespace Grid.Silo.Following;

/// <summary>Authorizes an operator's requests, and forwards those for a link to the silo that runs it.</summary>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-follow")]
internal sealed class FollowGrain(IServiceProvider silo, ClusterKeyspaces keyspaces, CallGate gate, TimeProvider time)
    : Grain, IFollowGrain, IIncomingGrainCallFilter
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(2);

    private FollowLinks Links => OptionalFeatures.Links(silo).Links;

    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IFollowGrain));

    public Task<FollowCheck> FollowAsync(FollowRequest request) =>
        Task.Run(() => OptionalFeatures.Links(silo).Setup.FollowAsync(request));

    /// <remarks>It does not read the metadata store, so it works without a quorum.</remarks>
    public Task<FollowStatus[]> GetLinksAsync() =>
        keyspaces.State.Links is { Count: > 0 } ? GetStatusesAsync() : Task.FromResult<FollowStatus[]>([]);

    public async Task<FollowComparison> VerifyLinkAsync(string name) => await (await FindRunnerAsync(name)).VerifyAsync(name);

    public async Task<FollowOutcome> PromoteLinkAsync(string name, PromoteRequest request) =>
        await (await FindRunnerAsync(name)).PromoteAsync(name, request);

    public async Task<FollowOutcome> StopLinkAsync(string name, bool force) => await (await FindRunnerAsync(name)).StopAsync(name, force);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Task<FollowStatus[]> GetStatusesAsync() =>
        Task.WhenAll(Links.All.OrderBy(static link => link.Name, StringComparer.Ordinal).Select(StatusOfAsync));

    private ILinkRunnerGrain RunnerOf(FollowLink link) =>
        GrainFactory.GetGrain<ILinkRunnerGrain>(SiloBoundKey.For("links", Links.SiloOf(link)));

    private async Task<ILinkRunnerGrain> FindRunnerAsync(string name)
    {
        await Links.RefreshAsync();
        return RunnerOf(Links.Find(name) ?? throw new GridException($"The cluster has no link '{name}'. See 'grid follow status'."));
    }

    private async Task<FollowStatus> StatusOfAsync(FollowLink link)
    {
        FollowStatus stored = LinkProgress.StoredStatusOf(link);
        try
        {
            return await RunnerOf(link).GetStatusAsync(link.Name).WaitAsync(StatusTimeout, time) ?? stored;
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or ArgumentException)
        {
            return stored with { Error = stored.Error ?? "The link's silo did not respond." };
        }
    }
}
