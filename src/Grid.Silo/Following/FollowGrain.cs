using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Silo.Contracts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Security;
using Orleans.Concurrency;

namespace Grid.Silo.Following;

/// <summary>Authorizes an operator's requests, and forwards those for a link to the silo that runs it.</summary>
[StatelessWorker, Reentrant, GrainType("grid-follow")]
internal sealed class FollowGrain(FollowLinks links, FollowSetup setup, CallGate gate, TimeProvider time)
    : Grain, IFollowGrain, IIncomingGrainCallFilter
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(2);

    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IFollowGrain));

    public Task<FollowCheck> FollowAsync(FollowRequest request) => Task.Run(() => setup.FollowAsync(request));

    /// <remarks>It does not read the metadata store, so it works without a quorum.</remarks>
    public Task<FollowStatus[]> GetLinksAsync() => Task.WhenAll(links.All.OrderBy(static link => link.Name, StringComparer.Ordinal).Select(StatusOfAsync));

    public async Task<FollowComparison> VerifyLinkAsync(string name) => await (await FindRunnerAsync(name)).VerifyAsync(name);

    public async Task<FollowOutcome> PromoteLinkAsync(string name, PromoteRequest request) =>
        await (await FindRunnerAsync(name)).PromoteAsync(name, request);

    public async Task<FollowOutcome> StopLinkAsync(string name, bool force) => await (await FindRunnerAsync(name)).StopAsync(name, force);

    private ILinkRunnerGrain RunnerOf(FollowLink link) => GrainFactory.GetGrain<ILinkRunnerGrain>(SiloBoundKey.For("links", links.SiloOf(link)));

    private async Task<ILinkRunnerGrain> FindRunnerAsync(string name)
    {
        await links.RefreshAsync();
        return RunnerOf(links.Find(name) ?? throw new GridException($"The cluster has no link '{name}'. See 'grid follow status'."));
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
