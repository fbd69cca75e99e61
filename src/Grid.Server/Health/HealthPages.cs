using System.Text.Json.Serialization;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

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

    public static void Map(IEndpointRouteBuilder routes, GridHealth health)
    {
        routes.MapGet(Live, () => Answer(health.Hang() is { } hang ? [hang] : []));
        routes.MapGet(Ready, () => Answer(health.Obstacles(), health.Remarks()));
        routes.MapGet(Startup, () => Answer(health.IsStarted ? [] : ["the silo has not joined the cluster yet"]));
    }

    private static IResult Answer(IReadOnlyList<string> problems, IReadOnlyList<string>? remarks = null) => Results.Json(
        new HealthAnswer(problems.Count == 0, problems, remarks is { Count: > 0 } ? remarks : null),
        HealthJson.Default.HealthAnswer,
        statusCode: problems.Count == 0 ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable);
}

/// <summary>The response body of a health probe.</summary>
/// <param name="Ok">Whether the probe succeeded.</param>
/// <param name="Obstacles">The reasons why it failed.</param>
/// <param name="Remarks">Warnings that do not fail the probe, or null if there are none.</param>
internal sealed record HealthAnswer(bool Ok, IReadOnlyList<string> Obstacles, IReadOnlyList<string>? Remarks);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(HealthAnswer))]
internal sealed partial class HealthJson : JsonSerializerContext;
