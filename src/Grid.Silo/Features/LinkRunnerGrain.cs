using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Silo.Features;
using Grid.Silo.Membership;
using Grid.Silo.Shards;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Following;

/// <summary>Reaches the runners of one silo. Only silos can call it.</summary>
[Alias("Grid.ILinkRunnerGrain")]
internal interface ILinkRunnerGrain : IGrainWithStringKey
{
    /// <summary>Returns null if the silo does not run the link.</summary>
    [Alias("GetStatus")]
    Task<FollowStatus?> GetStatusAsync(string name);

    [Alias("Verify"), ResponseTimeout("06:01:00")]
    Task<FollowComparison> VerifyAsync(string name);

    [Alias("Promote"), ResponseTimeout("06:05:00")]
    Task<FollowOutcome> PromoteAsync(string name, PromoteRequest request);

    [Alias("Stop"), ResponseTimeout("00:02:00")]
    Task<FollowOutcome> StopAsync(string name, bool force);
}

/// <inheritdoc cref="ILinkRunnerGrain"/>
[SiloBoundPlacement, Immovable, Reentrant, GrainType("grid-link-runner")]
internal sealed class LinkRunnerGrain(IServiceProvider silo, SiloMembership membership) : Grain, ILinkRunnerGrain
{
    private readonly FollowLinks _links = OptionalFeatures.Links(silo).Links;
    private readonly LinkRunners _runners = OptionalFeatures.Links(silo).Runners;

    public Task<FollowStatus?> GetStatusAsync(string name) =>
        Task.FromResult(_links.Find(name) is { } link ? _runners.Find(link)?.Runner.Progress.StatusOf(link, membership.Local) : null);

    public Task<FollowComparison> VerifyAsync(string name) => CallAsync(name, static control => control.VerifyAsync());

    public Task<FollowOutcome> PromoteAsync(string name, PromoteRequest request) => CallAsync(name, control => control.PromoteAsync(request));

    public Task<FollowOutcome> StopAsync(string name, bool force) => CallAsync(name, control => control.StopAsync(force));

    private Task<T> CallAsync<T>(string name, Func<LinkControl, Task<T>> call) => Task.Run(async () =>
    {
        await _links.RefreshAsync();
        return _links.Find(name) is { } link && _runners.Find(link) is { } control
            ? await call(control)
            : throw new GridUnavailableException($"Link '{name}' has just ended or moved to another silo. Try again.");
    });
}
