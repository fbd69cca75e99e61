using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Grid.Server.Health;

/// <summary>
/// The health probes. <c>live</c> reports whether the silo should keep running, <c>ready</c> whether it can receive clients and a rolling
/// update can proceed, and <c>startup</c> whether it has joined. Each returns 200, or 503 with the reasons.
/// </summary>
internal static class HealthPages
{
    public const string Live = "/healthz/live";
    public const string Ready = "/healthz/ready";
    public const string Startup = "/healthz/startup";

    /// <summary>Adds the probes as middleware. Endpoint routing would cost every silo several megabytes.</summary>
    public static void Use(IApplicationBuilder web, GridHealth health) => web.Use(next => context =>
    {
        PathString path = context.Request.Path;
        if (Matches(path, Live))
            return AnswerAsync(context, health.Hang() is { } hang ? [hang] : []);
        if (Matches(path, Ready))
            return AnswerAsync(context, health.Obstacles(), health.Remarks());
        if (Matches(path, Startup))
            return AnswerAsync(context, health.IsStarted ? [] : ["the silo has not joined the cluster yet"]);
        return next(context);
    });

    private static bool Matches(PathString path, PathString probe) =>
        path.StartsWithSegments(probe, out PathString rest) && rest.Value is null or "" or "/";

    private static Task AnswerAsync(HttpContext context, IReadOnlyList<string> problems, IReadOnlyList<string>? remarks = null)
    {
        HttpResponse response = context.Response;
        if (!HttpMethods.IsGet(context.Request.Method))
        {
            response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            response.Headers.Allow = HttpMethods.Get;
            return Task.CompletedTask;
        }

        HealthAnswer answer = new(problems.Count == 0, problems, remarks is { Count: > 0 } ? remarks : null);
        response.StatusCode = answer.Ok ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        response.ContentType = "application/json; charset=utf-8";
        return response.Body.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(answer, HealthJson.Default.HealthAnswer)).AsTask();
    }
}

/// <summary>The response body of a health probe.</summary>
/// <param name="Ok">Whether the probe succeeded.</param>
/// <param name="Obstacles">The reasons why it failed.</param>
/// <param name="Remarks">Warnings that do not fail the probe, or null if there are none.</param>
internal sealed record HealthAnswer(bool Ok, IReadOnlyList<string> Obstacles, IReadOnlyList<string>? Remarks);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(HealthAnswer))]
internal sealed partial class HealthJson : JsonSerializerContext;
