using System.Reflection;
using Microsoft.Extensions.Logging;

namespace Grid.Security.OrleansInternals;

/// <summary>A fact about Orleans that its public API does not promise.</summary>
/// <param name="Subject">The part of Orleans.</param>
/// <param name="Holds">Whether it is true of the loaded version.</param>
/// <param name="Effect">What happens otherwise, as a clause.</param>
/// <param name="Failure">The failure of its check, if that has any details.</param>
internal sealed record OrleansAssumption(string Subject, bool Holds, string Effect, Exception? Failure = null);

/// <summary>Checks at startup what this folder assumes about Orleans, and logs each difference. None of them stops the silo.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class OrleansCheck(OrleansLayout layout, ILogger<OrleansCheck> logger) : IConfigurationValidator
{
    public const string Advice = "Use the version of Orleans that Grid.Silo depends on, or upgrade Grid";

    private readonly Lazy<OrleansAssumption[]> _formats = new(layout.Check);

    public IEnumerable<OrleansAssumption> Assumptions => [.. _formats.Value, .. OrleansTypes.Assumptions];

    /// <summary>Gets whether <see cref="ClientPreamble"/> and <see cref="GatewayReader"/> may be used.</summary>
    public bool CanParseMessages => Array.TrueForAll(_formats.Value, static format => format.Holds);

    /// <summary>Gets the reason why this silo cannot serve a cluster with users, as a clause, or null if it can.</summary>
    public string? UsersObstacle =>
        CanParseMessages ? null : $"the silo cannot enforce permissions, because Orleans {Version} has an unknown wire format. {Advice}";

    private static string? Version => typeof(IClusterClient).Assembly.GetCustomAttribute<AssemblyFileVersionAttribute>()?.Version;

    public void ValidateConfiguration()
    {
        foreach (OrleansAssumption broken in Assumptions.Where(static assumption => !assumption.Holds))
            LogUnrecognized(broken.Failure, broken.Subject, Version, broken.Effect);
    }

    [LoggerMessage(EventId = 2763, Level = LogLevel.Warning,
        Message = "Grid does not recognize the {Subject} of Orleans {Version}, so {Effect}. " + Advice)]
    private partial void LogUnrecognized(Exception? failure, string subject, string? version, string effect);
}
