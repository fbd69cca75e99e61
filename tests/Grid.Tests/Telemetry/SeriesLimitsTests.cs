using Grid.Server.Telemetry;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Telemetry;

/// <summary>A metric with too low a limit would merge its series.</summary>
public sealed class SeriesLimitsTests
{
    /// <summary>The attributes that have a few fixed values.</summary>
    private static readonly string[] Fixed =
    [
        "error.type", "grid.codec", "grid.codec.reason", "grid.limit", "grid.outcome", "grid.stream.provider", "grid.sync.kind",
        "grid.sync.outcome", "grid.takeover.kind", "grid.certificate.role", "grid.resource", "grid.demotion.cause", "grid.retained.kind",
        "grid.check",
    ];

    /// <summary>The attributes that have a value for each of at most 65 keyspace names.</summary>
    private static readonly string[] ByKeyspace = ["db.collection.name", "grid.copy.role", "grid.keyspace"];

    [Fact]
    public void Every_documented_metric_has_capacity_for_its_attributes()
    {
        string[][] rows =
        [
            .. File.ReadLines(Path.Combine(Page.Root, "src", "Grid.Silo", "Telemetry", "INSTRUMENTS.md"))
                .Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
                .Where(static cells => cells is [_, _, "counter" or "up-down counter" or "gauge" or "histogram", ..]),
        ];
        Assert.NotEmpty(rows);
        Assert.All(rows, static cells =>
        {
            string[] attributes = [.. cells[4].Split('`').Where(static (_, index) => index % 2 == 1)];
            int needed = attributes.All(Fixed.Contains) ? SeriesLimits.Few
                : attributes.All(ByKeyspace.Contains) ? SeriesLimits.Some
                : SeriesLimits.Many;
            Assert.InRange(SeriesLimits.Of(cells[1].Trim('`')), needed, SeriesLimits.Many);
        });
    }
}
