using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Queries;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Grid.Admin.Data;

/// <summary>The endpoints of the data browser. They are actions, so the guard of the actions applies in addition to the access setting.</summary>
internal sealed partial class DataApi(AdminDataAccess access, Func<IGrid?> grid, TimeProvider time, ILogger logger, AdminAudit? audit = null)
{
    private const int MaxConcurrentRequests = 4;

    private int _requests;

    private delegate Task<T> Handler<T>(IKeyspace keyspace, DataRequest request, CancellationToken token);

    private IGrid Grid => grid() ?? throw new GridUnavailableException("The silo has left the cluster.");

    public void Map(IEndpointRouteBuilder actions, AdminApi api)
    {
        AdminJson json = AdminJson.Default;
        Read("search", json.SearchResult, (keyspace, request, token) => new KeySearch(keyspace, request, time, token).SearchAsync());
        Read("plan", json.QueryPlan, (keyspace, request, token) => new KeySearch(keyspace, request, time, token).ExplainAsync());
        Read("largest", json.LargestKeys, (keyspace, request, token) => new KeySearch(keyspace, request, time, token).FindLargestAsync());
        Read("indexes", json.IReadOnlyListKeyspaceIndex, static (keyspace, _, token) => new KeyspaceIndexes(keyspace).ListAsync(token).AsTask());
        Read("read", json.ShownEntry, static (keyspace, request, token) => new EntryReader(keyspace, request, token).ReadAsync());
        Read("consumers", json.ListedShownConsumer, static (keyspace, request, token) =>
            new EntryReader(keyspace, request, token).ReadConsumersAsync());
        Write("create", static editor => editor.CreateAsync());
        Write("add", static editor => editor.AddAsync());
        Write("change", static editor => editor.ChangeAsync());
        Write("expire", static editor => editor.ExpireAsync());
        DeadLetters("dead-letters", AdminDataAccess.Read, json.DeadLetterPage, static letters => letters.ListAsync());
        DeadLetters("replay", AdminDataAccess.Write, json.ActionAnswer, static letters => letters.ReplayAsync());
        DeadLetters("discard", AdminDataAccess.Write, json.ActionAnswer, static letters => letters.DiscardAsync());
        MapQueues(actions);
        Report("transactions", json.TransactionReport, static cluster => AdminApi.TransactionsAsync(cluster, withKeys: true));
        Report("activity", json.KeyActivity, static cluster => AdminApi.ActivityAsync(cluster, withKeys: true));

        void Report<T>(string name, JsonTypeInfo<T> type, Func<IGridOperatorGrain, Task<T>> ask) =>
            actions.MapPost($"/data/{name}", (Delegate)((HttpContext context) => ReadReportAsync(context, type, ask)));

        async Task<IResult> ReadReportAsync<T>(HttpContext context, JsonTypeInfo<T> type, Func<IGridOperatorGrain, Task<T>> ask)
        {
            if (access < AdminDataAccess.Read)
                return Forbidden(AdminDataAccess.Read);
            string user = UserOf(context);
            LogAccess(context.Request.Path, user, context.Connection.RemoteIpAddress, keyspace: "*", key: "*");
            return await api.AnswerAsync(ask, type, context.RequestAborted);
        }

        void Read<T>(string name, JsonTypeInfo<T> type, Handler<T> read) => Post(actions, name, AdminDataAccess.Read, type, read);

        void DeadLetters<T>(string name, AdminDataAccess needed, JsonTypeInfo<T> type, Func<DeadLetterEditor, Task<T>> run) =>
            Post(actions, name, needed, type, (_, request, token) => run(new DeadLetterEditor(Grid, request, token)));

        void Write(string name, Func<EntryEditor, Task> edit) =>
            Post(actions, name, AdminDataAccess.Write, json.ActionAnswer, async (keyspace, request, token) =>
            {
                await edit(new EntryEditor(keyspace, request, token));
                return new ActionAnswer(null);
            });
    }

    private static IResult Forbidden(AdminDataAccess needed) =>
        AdminApi.Error(StatusCodes.Status403Forbidden, $"this needs {needed} in Admin:DataAccess or GridAdminOptions.DataAccess");

    /// <summary>Returns the key and the dead letter that a request names, escaped so that they cannot forge a line of the log.</summary>
    private static IEnumerable<JsonEncodedText> LoggedNames(DataRequest request)
    {
        if (request.Key is not null)
            yield return JsonEncodedText.Encode(ShownBytes.Of(request.Key).Text);
        if (request.Id is not null)
            yield return JsonEncodedText.Encode(request.Id);
    }

    private static string UserOf(HttpContext context) => context.User.Identity?.Name ?? "the admin token";

    private void MapQueues(IEndpointRouteBuilder actions)
    {
        AdminJson json = AdminJson.Default;
        Post(actions, "subscriptions", AdminDataAccess.Read, json.ShownSubscriptionArray, (_, request, token) =>
            new QueueEditor(Grid, request, token).ListSubscriptionsAsync());
        Post(actions, "jobs", AdminDataAccess.Read, json.JobPage, (_, request, token) => new QueueEditor(Grid, request, token).ListJobsAsync());
        Change("skip", static queue => queue.SkipAsync());
        Change("rewind", static queue => queue.RewindAsync());
        Change("unsubscribe", static queue => queue.UnsubscribeAsync());
        Change("retire", static queue => queue.RetireAsync());
        Change("cancel", static queue => queue.CancelAsync());
        Change("trigger", static queue => queue.TriggerAsync());
        Change("unschedule", static queue => queue.UnscheduleAsync());
        Change("pause", static queue => queue.PauseAsync());
        Change("resume", static queue => queue.ResumeAsync());

        void Change(string name, Func<QueueEditor, Task<QueueChange>> change) =>
            Post(actions, name, AdminDataAccess.Write, json.ActionAnswer, async (_, request, token) =>
            {
                QueueChange result = await change(new QueueEditor(Grid, request, token));
                return new ActionAnswer(null) { Warning = result.Warning };
            });
    }

    private void Post<T>(IEndpointRouteBuilder actions, string name, AdminDataAccess needed, JsonTypeInfo<T> type, Handler<T> handle)
    {
        actions.MapPost($"/data/{name}", (Delegate)HandleAsync);

        async Task<IResult> HandleAsync(HttpContext context)
        {
            if (access < needed)
                return Forbidden(needed);
            try
            {
                return Interlocked.Increment(ref _requests) <= MaxConcurrentRequests
                    ? await RunAsync(context, type, handle)
                    : AdminApi.Error(StatusCodes.Status429TooManyRequests, $"more than {MaxConcurrentRequests} concurrent data requests");
            }
            finally
            {
                Interlocked.Decrement(ref _requests);
            }
        }
    }

    private async Task<IResult> RunAsync<T>(HttpContext context, JsonTypeInfo<T> type, Handler<T> handle)
    {
        if (grid() is not { } started)
            return AdminApi.Error(StatusCodes.Status503ServiceUnavailable, "the silo has not joined the cluster yet, or has left it");
        try
        {
            DataRequest request = await JsonSerializer.DeserializeAsync(context.Request.Body, AdminJson.Default.DataRequest, context.RequestAborted)
                ?? throw new FormatException("the request is empty");
            IKeyspace keyspace = started.GetKeyspace(request.Keyspace ?? throw new FormatException("the keyspace is missing"));
            string key = string.Join(' ', LoggedNames(request));
            string user = UserOf(context);
            LogAccess(context.Request.Path, user, context.Connection.RemoteIpAddress, keyspace.Name, key);
            audit?.Record(context, request);
            return AdminApi.Json(await handle(keyspace, request, context.RequestAborted), type);
        }
        catch (KeyNotFoundException)
        {
            return AdminApi.Error(StatusCodes.Status404NotFound, "the entry no longer exists");
        }
        catch (GridConflictException conflict)
        {
            return AdminApi.Error(StatusCodes.Status409Conflict, conflict.Message);
        }
        catch (GridWrongTypeException)
        {
            return AdminApi.Error(StatusCodes.Status409Conflict, "the entry has another type now; reload it");
        }
        catch (BadHttpRequestException unreadable)
        {
            return AdminApi.Error(unreadable.StatusCode, unreadable.Message);
        }
        catch (Exception invalid)
            when (invalid is JsonException or FormatException or ArgumentException or NotSupportedException or GridCommandException)
        {
            return AdminApi.Error(StatusCodes.Status400BadRequest, invalid.Message);
        }
        catch (GridException failure)
        {
            return AdminApi.Error(StatusCodes.Status503ServiceUnavailable, failure.Message);
        }
    }

    [LoggerMessage(EventId = 1004, Level = LogLevel.Information, Message = "{Path} by {User} from {Address}: keyspace {Keyspace}, key '{Key}'")]
    private partial void LogAccess(PathString path, string user, IPAddress? address, string keyspace, string key);
}
