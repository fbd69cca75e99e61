using System.Text.Json.Serialization.Metadata;
using Grid.Client.Contracts.Operator;
using Microsoft.AspNetCore.Routing;

namespace Grid.Admin;

/// <content>The actions on the links by which the cluster follows other systems.</content>
internal sealed partial class AdminActions
{
    private const int MaxWaitSeconds = 600;

    /// <summary>The wait for the source, and the time in which a decided promotion completes.</summary>
    private static readonly TimeSpan LinkActionTime = TimeSpan.FromSeconds(MaxWaitSeconds + 120);

    private void MapLinks(IEndpointRouteBuilder routes)
    {
        Post(routes, "/follow", context => ActAsync(
            context,
            AdminJson.Default.NewLinkRequest,
            static request => string.IsNullOrEmpty(request.Source) ? "source is missing" : request.HasNull ? "a value is null" : null,
            (_, request) => RequestsTo(api.Links).FollowAsync(request.ToFollowRequest()),
            AdminJson.Default.FollowCheck,
            LinkActionTime));
        PostForLink(routes, "/follow/verify", static (links, request) => links.VerifyLinkAsync(request.Name), AdminJson.Default.FollowComparison);
        PostForLink(
            routes, "/follow/promote", static (links, request) => RequestsTo(links).PromoteAsync(request.Name, request.ToPromoteRequest()),
            AdminJson.Default.FollowOutcome);
        PostForLink(
            routes, "/follow/stop", static (links, request) => RequestsTo(links).StopAsync(request.Name, request.Force),
            AdminJson.Default.FollowOutcome);
    }

    private static LinkRequests RequestsTo(IFollowGrain links) => new(links, TimeProvider.System);

    private void PostForLink<T>(IEndpointRouteBuilder routes, string path, Func<IFollowGrain, LinkRequest, Task<T>> act, JsonTypeInfo<T> json) =>
        Post(routes, path, context => ActAsync(
            context,
            AdminJson.Default.LinkRequest,
            static request => string.IsNullOrEmpty(request.Name) ? "name is missing"
                : request.WaitSeconds is < 1 or > MaxWaitSeconds ? $"waitSeconds must be between 1 and {MaxWaitSeconds}"
                : request.ReverseSecrets?.ContainsValue(null!) is true ? "a value is null"
                : null,
            (_, request) => act(api.Links, request),
            json,
            LinkActionTime));
}

/// <summary>A request to create or update a link. See <see cref="FollowRequest"/>.</summary>
internal sealed record NewLinkRequest(
    string Source, string? Name, string[]? Keyspaces, Dictionary<string, string>? Options, Dictionary<string, string>? Secrets, bool Replace, bool DryRun)
{
    internal bool HasNull => (Keyspaces ?? []).Concat((Options ?? []).Values).Concat((Secrets ?? []).Values).Any(static value => value is null);

    public FollowRequest ToFollowRequest() => new()
    {
        Name = Name ?? FollowRequest.DefaultName,
        Source = Source,
        Keyspaces = Keyspaces ?? [],
        Options = Options ?? [],
        Secrets = Secrets ?? [],
        Replace = Replace,
        IsDryRun = DryRun,
    };

    /// <summary>Returns the text for the log. It leaves out the source, whose URL can have a password.</summary>
    public override string ToString() => $"link {Name ?? FollowRequest.DefaultName}, replace {Replace}, dry run {DryRun}";
}

/// <summary>A request to verify, promote or stop a link. See <see cref="PromoteRequest"/>.</summary>
internal sealed record LinkRequest(string Name, bool Force, int? WaitSeconds, string? Reverse, Dictionary<string, string>? ReverseSecrets)
{
    public PromoteRequest ToPromoteRequest() => new()
    {
        Force = Force,
        Timeout = WaitSeconds is { } seconds ? TimeSpan.FromSeconds(seconds) : PromoteRequest.DefaultTimeout,
        Reverse = Reverse,
        ReverseSecrets = ReverseSecrets ?? [],
    };

    /// <summary>Returns the text for the log, without credentials.</summary>
    public override string ToString() => $"link {Name}, force {Force}";
}
