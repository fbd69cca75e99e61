using System.Globalization;
using System.Reflection;
using System.Text.Json.Serialization.Metadata;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Admin;

/// <summary>The read-only JSON API of the admin page, also usable by scripts.</summary>
/// <remarks>
/// The load on the cluster is bounded regardless of the number of viewers: one overview request runs at a time and its result is cached for
/// half a second, and concurrent requests are limited.
/// </remarks>
internal sealed partial class AdminApi(
    AdminSite site,
    Func<IGridOperatorGrain?> cluster,
    TimeProvider time,
    Func<IFollowGrain>? links = null,
    GridRecovery? recovery = null,
    ILogger? logger = null) : IDisposable
{
    private const int MaxRequests = 16;
    private const int EventsMax = 512;
    private const int MinInDoubtMs = 1000;
    private static readonly TimeSpan OverviewCacheDuration = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LostTime = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The timeout for actions, which the page also uses. It is longer than for reads because accepting a loss first gives a partitioned
    /// primary Grid:ReplicaTimeoutMs (at most 20 s) to step down.
    /// </summary>
    public static readonly TimeSpan ActionTime = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _requests = new(MaxRequests, MaxRequests);
    private readonly Lock _lock = new();
    private Task<Overview>? _overview;
    private long _overviewAt;

    public IFollowGrain Links => links?.Invoke() ?? throw new InvalidOperationException("The page has no access to the links.");

    public void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/api/overview", (CancellationToken gone) => AnswerAsync(OverviewAsync, AdminJson.Default.Overview, gone));
        routes.MapGet("/api/samples", (HttpRequest request, CancellationToken gone) =>
            TryTime(request, out DateTimeOffset? after) is { } wrong ? Task.FromResult(wrong) : AnswerAsync(grid => grid.GetSamplesAsync(after), AdminJson.Default.IReadOnlyListSiloSamples, gone));
        routes.MapGet("/api/events", EventsAsync);
        routes.MapGet("/api/keyspaces", (CancellationToken gone) => AnswerAsync(static grid => grid.GetKeyspacesAsync(null), AdminJson.Default.KeyspacePage, gone));
        routes.MapGet("/api/keyspaces/{name}", (string name, CancellationToken gone) => AnswerAsync(grid => grid.GetKeyspacesAsync(name), AdminJson.Default.KeyspacePage, gone));
        routes.MapGet("/api/transactions", (CancellationToken gone) =>
            AnswerAsync(static grid => TransactionsAsync(grid, withKeys: false), AdminJson.Default.TransactionReport, gone));
        routes.MapGet("/api/follow", (CancellationToken gone) => AnswerAsync(_ => Links.GetLinksAsync(), AdminJson.Default.FollowStatusArray, gone));
        routes.MapGet("/api/recovery", () => Json(
            new RecoveryState(recovery is { IsQuorumLost: true }, site.Actions != ActionAccess.None, site.Actions == ActionAccess.Token),
            AdminJson.Default.RecoveryState));
        routes.MapGet("/api/shards/{shard:int}", ShardAsync);
    }

    public void Dispose() => _requests.Dispose();

    /// <summary>Sends a request to the cluster and converts failures to JSON error responses.</summary>
    /// <param name="ask">The request.</param>
    /// <param name="json">The serialization metadata of the response.</param>
    /// <param name="gone">Canceled when the client disconnects.</param>
    /// <param name="timeout">The timeout of an action, or null for a read.</param>
    public Task<IResult> AnswerAsync<T>(
        Func<IGridOperatorGrain, Task<T>> ask, JsonTypeInfo<T> json, CancellationToken gone, TimeSpan? timeout = null) =>
        cluster() is { } grid
            ? RunAsync(() => ask(grid), json, timeout, gone)
            : Task.FromResult(Error(StatusCodes.Status503ServiceUnavailable, "the silo has not joined the cluster yet, or has left it"));

    /// <summary>Like <see cref="AnswerAsync"/>, for an action that also works before the silo has joined.</summary>
    public Task<IResult> RecoverAsync<T>(Func<GridRecovery, Task<T>> act, JsonTypeInfo<T> json, CancellationToken gone) =>
        RunAsync(() => act(recovery ?? throw new InvalidOperationException("The page has no access to recovery.")), json, ActionTime, gone);

    private async Task<IResult> RunAsync<T>(Func<Task<T>> run, JsonTypeInfo<T> json, TimeSpan? timeout, CancellationToken gone)
    {
        if (!await _requests.WaitAsync(0, CancellationToken.None))
            return Error(StatusCodes.Status429TooManyRequests, $"more than {MaxRequests} concurrent requests");
        try
        {
            return Json(await run().WaitAsync(timeout ?? AnswerTime, time, gone), json);
        }
        catch (ArgumentException wrong)
        {
            return Error(StatusCodes.Status400BadRequest, wrong.Message);
        }
        catch (GridException rejected)
        {
            int status = rejected is GridUnavailableException ? StatusCodes.Status503ServiceUnavailable : StatusCodes.Status409Conflict;
            return Error(status, rejected.Message.TrimEnd('.'));
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or InvalidOperationException)
        {
            bool isUnknown = timeout is not null && failure is not InvalidOperationException;
            string outcome = isUnknown ? ", so a requested change may or may not have taken effect" : "";
            return Error(StatusCodes.Status503ServiceUnavailable, $"the cluster is not responding{outcome}: {failure.Message}");
        }
        catch (Exception failure) when (!gone.IsCancellationRequested)
        {
            // The driver of an external metadata store throws its own exception types.
            LogFailed(logger ?? NullLogger.Instance, failure);
            string outcome = timeout is null ? "" : ", and a requested change may or may not have taken effect";
            return Error(StatusCodes.Status500InternalServerError, $"the request failed{outcome}; see the silo's log");
        }
        finally
        {
            _requests.Release();
        }
    }

    /// <summary>Returns the transactions in doubt and the conflicts. Their keys are stored data, which viewers of the page may not see.</summary>
    public static async Task<TransactionReport> TransactionsAsync(IGridOperatorGrain grid, bool withKeys) =>
        (await grid.GetTransactionsAsync(MinInDoubtMs)).ShowingKeysOf(_ => withKeys);

    /// <summary>Returns the hot keys, large keys and busy shards. Viewers of the page may not see those keys either.</summary>
    public static async Task<KeyActivity> ActivityAsync(IGridOperatorGrain grid, bool withKeys)
    {
        IReadOnlyList<SiloSamples> silos = await grid.GetSamplesAsync(after: DateTimeOffset.MaxValue);
        return KeyActivity.Merge(silos.Select(static silo => silo.Activity)).ShowingKeysOf(_ => withKeys);
    }

    public static IResult Error(int status, string error) => Json(new ApiError(error), AdminJson.Default.ApiError, status);

    /// <summary>Returns a JSON response that is never cached.</summary>
    public static IResult Json<T>(T value, JsonTypeInfo<T> json, int? status = null) =>
        new UncachedResult(Results.Json(value, json, statusCode: status));

    /// <summary>Returns the overview. Concurrent callers share the result or failure of one request.</summary>
    private Task<Overview> OverviewAsync(IGridOperatorGrain grid)
    {
        lock (_lock)
        {
            bool isGood = _overview is { IsCompleted: false } || (_overview is { IsCompletedSuccessfully: true } && time.GetElapsedTime(_overviewAt) < OverviewCacheDuration);
            if (!isGood)
                _overview = InspectAsync(grid).WaitAsync(AnswerTime, time);
            return _overview!;
        }
    }

    private async Task<Overview> InspectAsync(IGridOperatorGrain grid)
    {
        Task<EventPage> deaths = grid.GetEventsAsync(new EventQuery { After = time.GetUtcNow() - LostTime, Kinds = [EventKind.SiloDead] });
        Task<KeyspacePage> keyspaces = grid.GetKeyspacesAsync(null);
        Task<KeyActivity> activity = ActivityAsync(grid, withKeys: false);
        ClusterStatus status = await grid.GetStatusAsync();
        Overview overview = new()
        {
            Cluster = site.ClusterId,
            ServedBy = site.SiloName,
            Version = Assembly.GetExecutingAssembly().GetName().Version?.ToString(3) ?? "",
            Time = time.GetUtcNow(),
            Replicas = status.Replicas,
            Actions = site.Actions != ActionAccess.None,
            ActionsNeedToken = site.Actions == ActionAccess.Token,
            DataAccess = site.DataAccess,
            Silos = status.Silos,
            Shards = Overview.ViewsOf(status),
            Keyspaces = (await keyspaces).Keyspaces,
            Limited = status.Limited ?? [],
            BackingStores = status.BackingStores ?? [],
            Warnings = status.Warnings,
            Rebalance = status.Rebalance,
            Records = RecordsLine.Of(status),
            Lost = LostSilo.Of(await deaths, status.Silos),
            Transactions = await TransactionsAsync(grid, withKeys: false),
            Activity = await activity,
            Links = links is not null ? await Links.GetLinksAsync() : [],
        };
        _overviewAt = time.GetTimestamp();
        return overview;
    }

    private Task<IResult> EventsAsync(HttpRequest request, CancellationToken gone)
    {
        if (TryTime(request, out DateTimeOffset? after) is { } wrong)
            return Task.FromResult(wrong);
        string shard = request.Query["shard"].ToString();
        int number = -1;
        if (shard.Length > 0 && !int.TryParse(shard, NumberStyles.None, CultureInfo.InvariantCulture, out number))
            return Task.FromResult(Error(StatusCodes.Status400BadRequest, $"shard is '{shard}'; expected a number"));
        EventQuery query = new() { After = after, Shard = shard.Length > 0 ? number : null, Most = EventsMax };
        return AnswerAsync(grid => grid.GetEventsAsync(query), AdminJson.Default.EventPage, gone);
    }

    private Task<IResult> ShardAsync(int shard, CancellationToken gone) => AnswerAsync(
        async grid =>
        {
            ClusterStatus status = await grid.GetStatusAsync();
            return status.Shards.ElementAtOrDefault(shard)
                ?? throw new ArgumentException($"there is no shard {shard}; the shards are 0 to {status.Shards.Count - 1}");
        },
        AdminJson.Default.ShardStatus,
        gone);

    /// <summary>Parses the <c>after</c> parameter (Unix milliseconds or ISO 8601). Returns an error response if it is invalid.</summary>
    private static IResult? TryTime(HttpRequest request, out DateTimeOffset? after)
    {
        after = null;
        string text = request.Query["after"].ToString();
        if (text.Length == 0)
            return null;
        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long ms) && ms <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
            after = DateTimeOffset.FromUnixTimeMilliseconds(ms);
        else if (DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset moment))
            after = moment;
        else
            return Error(StatusCodes.Status400BadRequest,
                $"after is '{text}'; expected Unix milliseconds or a time such as 2026-01-31T12:00:00Z");
        return null;
    }

    [LoggerMessage(EventId = 1005, Level = LogLevel.Error, Message = "A request of the admin page failed")]
    private static partial void LogFailed(ILogger logger, Exception failure);

    private sealed class UncachedResult(IResult result) : IResult
    {
        public Task ExecuteAsync(HttpContext httpContext)
        {
            httpContext.Response.Headers.CacheControl = "no-store";
            httpContext.Response.Headers.XContentTypeOptions = "nosniff";
            return result.ExecuteAsync(httpContext);
        }
    }
}
