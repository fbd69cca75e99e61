using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Telemetry;
using Grid.Cluster.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Observability;

/// <summary>Compares the reference page of instruments with those that a running silo and its client publish.</summary>
public sealed class InstrumentsPageTests
{
    /// <summary>A row of the page.</summary>
    private sealed record Row(string Name, string Kind, string Unit, string[] Attributes);

    [Fact]
    public async Task The_page_lists_every_instrument_with_its_kind_unit_and_attributes()
    {
        ConcurrentDictionary<string, (string Kind, string Unit)> real = new();
        ConcurrentDictionary<(string Instrument, string Attribute), bool> attributes = new();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, l) =>
        {
            if (instrument.Meter.Name != GridTelemetry.MeterName || IsOptional(instrument.Name))
                return;
            real[instrument.Name] = (KindOf(instrument), instrument.Unit ?? "");
            if (!instrument.IsObservable)
                l.EnableMeasurementEvents(instrument);
        };
        Begin(listener);
        await using (GridCluster cluster = await GridCluster.StartAsync(2, static options => (options.ShardCount, options.SyncWindowMs) = (2, 20)))
        {
            IKeyspace keyspace = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>().GetKeyspace("instruments");
            await keyspace.SetAsync("key"u8.ToArray(), "value"u8.ToArray(), cancellationToken: TestContext.Current.CancellationToken);
            await Until.TrueAsync("a replica has synced", () => attributes.ContainsKey(("grid.sync.duration", "grid.sync.kind")));

            // Observe only these silos, because those of other tests in this process may be stopping.
            using MeterListener asking = new();
            asking.InstrumentPublished = (instrument, l) =>
            {
                if (instrument.IsObservable && instrument.Meter.Name == GridTelemetry.MeterName && (instrument.Meter.Scope is null || instrument.Meter.Scope == cluster.Counters))
                    l.EnableMeasurementEvents(instrument);
            };
            Begin(asking);
            asking.RecordObservableInstruments();
        }

        Row[] page = [.. Rows().Where(static row => !IsOptional(row.Name))];
        Assert.Equal(page.Length, page.DistinctBy(static row => row.Name).Count());
        Assert.Equal(
            real.Select(static pair => $"{pair.Key} | {pair.Value.Kind} | {pair.Value.Unit}").Order(StringComparer.Ordinal),
            page.Select(static row => $"{row.Name} | {row.Kind} | {row.Unit}").Order(StringComparer.Ordinal));
        string[] unlisted = [.. attributes.Keys.Where(pair => !page.Single(row => row.Name == pair.Instrument).Attributes.Contains(pair.Attribute)).Select(static pair => $"{pair.Instrument}: {pair.Attribute}")];
        Assert.Empty(unlisted);

        void Begin(MeterListener begun)
        {
            begun.SetMeasurementEventCallback<long>((instrument, _, tags, _) => Note(instrument, tags));
            begun.SetMeasurementEventCallback<int>((instrument, _, tags, _) => Note(instrument, tags));
            begun.SetMeasurementEventCallback<double>((instrument, _, tags, _) => Note(instrument, tags));
            begun.Start();
        }

        void Note(Instrument instrument, ReadOnlySpan<KeyValuePair<string, object?>> tags)
        {
            foreach (KeyValuePair<string, object?> tag in tags)
                attributes[(instrument.Name, tag.Key)] = true;
        }
    }

    /// <summary>Optional packages publish these instruments, so they exist only if another test in this process has used the package.</summary>
    private static bool IsOptional(string instrument) =>
        instrument.StartsWith("grid.queue.", StringComparison.Ordinal)
        || instrument.StartsWith("grid.durable_stream", StringComparison.Ordinal)
        || instrument.StartsWith("grid.entity_cache.", StringComparison.Ordinal);

    private static string KindOf(Instrument instrument)
    {
        string type = instrument.GetType().Name.Split('`')[0];
        return type.Replace("Observable", "", StringComparison.Ordinal) switch
        {
            "Counter" => "counter",
            "UpDownCounter" => "up-down counter",
            "Gauge" => "gauge",
            "Histogram" => "histogram",
            _ => type,
        };
    }

    private static IEnumerable<Row> Rows()
    {
        foreach (string line in File.ReadLines(Path.Combine(Deployed.Root, "src", "Grid.Silo", "Telemetry", "INSTRUMENTS.md")))
        {
            if (!line.StartsWith("| `", StringComparison.Ordinal))
                continue;
            string[] cells = [.. line.Split('|').Select(static cell => cell.Trim())];

            // Instrument rows have five columns. Attribute and span rows have fewer.
            if (cells.Length == 7)
                yield return new Row(cells[1].Trim('`'), cells[2], cells[3].Trim('`'), [.. cells[4].Split(',').Select(static attribute => attribute.Trim().Trim('`'))]);
        }
    }
}
