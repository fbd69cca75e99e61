using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Contracts.Operator;
using Grid.Silo.Contracts;
using Grid.Silo.Operators;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Grid.Admin;

/// <summary>The admin page's actions. The caller must guard their route group.</summary>
internal sealed partial class AdminActions(AdminApi api, ILogger logger, AdminAudit? audit = null)
{
    private const int MaxRequestBytes = 256 << 10;

    public RouteGroupBuilder Map(IEndpointRouteBuilder page)
    {
        RouteGroupBuilder routes = page.MapGroup("/api/actions").WithMetadata(new RequestSizeLimitAttribute(MaxRequestBytes));
        Post(routes, "/check", static _ => Task.FromResult(AdminApi.Json(new ActionAnswer(null), AdminJson.Default.ActionAnswer)));
        Post(routes, "/move", context => ActAsync(
            context,
            AdminJson.Default.MoveRequest,
            static request => string.IsNullOrEmpty(request.Silo) ? "silo is missing" : Missing(request.Shard),
            static (grid, request) => grid.MoveShardAsync(request.Shard!.Value, request.Silo),
            AdminJson.Default.MoveProgress));
        Post(routes, "/drain", context => ActAsync(
            context,
            AdminJson.Default.DrainRequest,
            static request => string.IsNullOrEmpty(request.Silo) ? "silo is missing" : null,
            DrainAsync,
            AdminJson.Default.ActionAnswer));
        Post(routes, "/plan-loss", context => ActAsync(
            context, AdminJson.Default.LossRequest, static request => Missing(request.Shard), static (grid, request) => grid.PlanLossAsync(request.Shard!.Value), AdminJson.Default.LossReport));
        Post(routes, "/accept-loss", context => ActAsync(
            context, AdminJson.Default.LossRequest, static request => Missing(request.Shard), static (grid, request) => grid.AcceptLossAsync(request.Shard!.Value), AdminJson.Default.LossReport));
        MapLinks(routes);
        MapRecovery(routes);
        return routes;
    }

    /// <summary>Maps the action as a route handler. A request delegate would discard the result.</summary>
    private static void Post(IEndpointRouteBuilder routes, string path, Func<HttpContext, Task<IResult>> act) => routes.MapPost(path, (Delegate)act);

    private static async Task<ActionAnswer> DrainAsync(IGridOperatorGrain grid, DrainRequest request) =>
        request is { Draining: true, Force: false } && Preflight.CheckDrain(await grid.GetStatusAsync(), [request.Silo]) is { } harm
            ? new ActionAnswer($"refused: {harm}") { CanForce = true }
            : new ActionAnswer(await ForcedCalls.RunAsync(request.Force, () => grid.SetDrainingAsync(request.Silo, request.Draining)));

    private static string? Missing(int? shard) => shard is null ? "shard is missing" : null;

    private Task<IResult> ActAsync<TRequest, TAnswer>(
        HttpContext context,
        JsonTypeInfo<TRequest> read,
        Func<TRequest, string?> check,
        Func<IGridOperatorGrain, TRequest, Task<TAnswer>> act,
        JsonTypeInfo<TAnswer> write,
        TimeSpan? timeout = null)
        where TRequest : class =>
        RunAsync(context, read, check, request =>
            api.AnswerAsync(grid => act(grid, request), write, context.RequestAborted, timeout ?? AdminApi.ActionTime));

    /// <summary>Reads, checks and logs a request, and then runs it.</summary>
    private async Task<IResult> RunAsync<TRequest>(
        HttpContext context, JsonTypeInfo<TRequest> read, Func<TRequest, string?> check, Func<TRequest, Task<IResult>> run)
        where TRequest : class
    {
        TRequest? request;
        try
        {
            request = await JsonSerializer.DeserializeAsync(context.Request.Body, read, context.RequestAborted);
        }
        catch (JsonException wrong)
        {
            return AdminApi.Error(StatusCodes.Status400BadRequest, $"the request is invalid: {wrong.Message}");
        }
        catch (BadHttpRequestException unreadable)
        {
            return AdminApi.Error(unreadable.StatusCode, unreadable.Message);
        }

        if (request is null || check(request) is not null)
            return AdminApi.Error(StatusCodes.Status400BadRequest, request is null ? "the request is empty" : check(request)!);
        if (context.User.Identity?.Name is { } user)
            LogUserAction(context.Request.Path, user, request, context.Connection.RemoteIpAddress);
        else
            LogAction(context.Request.Path, request, context.Connection.RemoteIpAddress);
        audit?.Record(context, request);
        return await run(request);
    }

    [LoggerMessage(EventId = 1001, Level = LogLevel.Information, Message = "{Path} from {Address}: {Request}")]
    private partial void LogAction(PathString path, object request, IPAddress? address);

    [LoggerMessage(EventId = 1002, Level = LogLevel.Information, Message = "{Path} by {User} from {Address}: {Request}")]
    private partial void LogUserAction(PathString path, string user, object request, IPAddress? address);
}
