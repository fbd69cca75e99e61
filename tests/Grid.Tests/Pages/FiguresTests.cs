using System.Text.Json;
using Grid.Docs.Figures;
using Xunit;

namespace Grid.Tests.Pages;

/// <summary>Checks how <c>tests/figures</c> turns reports into the tables of the manual.</summary>
public sealed class FiguresTests
{
    [Fact]
    public void A_cell_has_the_median_and_the_range_and_a_ratio_divides_medians()
    {
        Table<double> table = new("Setup", ("A", [12_345, 1, 6]), ("B", [4, 2])) { Ratios = [("A / B", 0, 1)] };
        table.Add("All", static run => run);
        table.Add("One", static run => run, static run => run == 6);

        Assert.Equal(
            ["| Setup | A | B | A / B |", "| --- | --- | --- | --- |", "| All | 6 (1–12,300) | 3 (2–4) | 2.00 |", "| One | 6 |  |  |"],
            table.ToString().Split('\n'));
        Assert.Throws<InvalidDataException>(() => table.Add("None", static run => run, static _ => false));
    }

    [Fact]
    public void Everyday_rounds_are_grouped_by_rate_server_and_TLS()
    {
        JsonElement[] reports = [Steady("grid", tls: false, 0.2), Steady("valkey", tls: true, 0.1), Steady("grid", tls: true, 0.3)];

        string[] lines = FigureTables.Everyday(reports).ToString().Split('\n');

        Assert.Contains("| 2,000 calls/s: CPU, % of a core | 30 | 10 | 20 | 3.00 | 1.50 |", lines);
        Assert.Contains("| Idle: CPU, % of a core | 3 | 1 | 2 | 3.00 | 1.50 |", lines);

        static JsonElement Steady(string server, bool tls, double cores) =>
            JsonSerializer.SerializeToElement(new { tls, rows = new[] { Round(server, 2000, cores), Round(server, 0, cores / 10) } });

        static object Round(string server, int callsPerSecond, double serverCores) =>
            new { server, callsPerSecond, serverCores, p50Us = 1, p99Us = 2, residentBytes = (int[])[1] };
    }

    [Fact]
    public void The_rounds_of_the_web_application_are_grouped_by_route_and_server()
    {
        object[] rounds = [.. Rounds("page", 3, 30), .. Rounds("empty", 2, 2), .. Rounds("grain", 8, 4), .. Rounds("placed-grain", 6, 5)];
        JsonElement[] reports = [JsonSerializer.SerializeToElement(new { requestsPerSecond = 200, roundTripMs = 2, rounds })];

        Assert.Contains("| Ten reads: p50, ms | 3 | 30 | 0.10 |", FigureTables.Page(reports).ToString());
        Assert.Contains("| Empty page: CPU, % of a core | 20 | 20 | 1.00 |", FigureTables.Page(reports).ToString());
        Assert.Contains("| p99, ms | 16 | 12 | 8 | 10 | 0.75 |", FigureTables.Placement(reports).ToString());

        static object[] Rounds(string route, int gridMs, int valkeyMs) => [Round("grid", route, gridMs), Round("valkey", route, valkeyMs)];

        static object Round(string server, string route, int ms) =>
            new { server, route, p50Us = 1000 * ms, p99Us = 2000 * ms, serverCores = ms / 10.0 };
    }

    [Fact]
    public void A_deployment_compares_the_medians_of_both_products()
    {
        object[] rounds = [Round("grid", 12), Round("valkey", 4), Round("grid", 8), Round("grid", 10)];
        JsonElement report = JsonSerializer.SerializeToElement(new { requestsPerSecond = 100, roundTripMs = 2, rounds });

        string table = FigureTables.Deployment([report]).ToString();

        Assert.Contains("| First start of all instances, s | 10 (8–12) | 4 | 2.50 |", table);
        Assert.Contains("| Memory of all processes, MiB | 10 (8–12) | 4 | 2.50 |", table);
        Assert.Contains("| Meanwhile: p99, ms | 20 (16–24) | 8 | 2.50 |", table);
        Assert.Contains("| Meanwhile: failed requests | 0 | 0 |  |", table);

        static object Round(string server, int size) => new
        {
            server,
            startSeconds = size,
            residentBytes = size << 20,
            deploySeconds = 3 * size,
            p50Us = 1000 * size,
            p99Us = 2000 * size,
            maxUs = 5000 * size,
            failed = 0,
        };
    }

    [Fact]
    public void The_ten_calls_with_the_highest_ratio_are_shown_with_their_growth()
    {
        // Call 1 has the lowest ratio with one server, but the highest with three.
        object[] rounds = [.. Enumerable.Range(1, 12).SelectMany(static call => Rounds(call, threeSilosUs: call == 1 ? 400 : 8))];

        string[] lines = FigureTables.Calls([JsonSerializer.SerializeToElement(new { rounds })]).ToString().Split('\n');

        Assert.Equal("| 1 | 2 | 2 | 400 | 4 | 1.00 | 100.00 | 10.00 | 3.00 |", lines[2]);
        Assert.Equal("| 12 | 24 | 2 | 8 | 4 | 12.00 | 2.00 | 10.00 | 3.00 |", lines[3]);
        Assert.StartsWith("| 4 | ", lines[11]);
        Assert.Equal(["", "The median ratio of all 12 calls is 6.5 with one server, and 2 with three."], lines[12..]);
        Assert.Throws<InvalidDataException>(() => FigureTables.Calls([JsonSerializer.SerializeToElement(new { rounds = rounds[..2] })]));

        static object[] Rounds(int call, int threeSilosUs) =>
        [
            new { call, server = "grid", servers = 1, scale = 1, cpuUs = 2 * call },
            new { call, server = "valkey", servers = 1, scale = 1, cpuUs = 2 },
            new { call, server = "grid", servers = 1, scale = 10, cpuUs = 20 * call },
            new { call, server = "valkey", servers = 1, scale = 10, cpuUs = 6 },
            new { call, server = "grid", servers = 3, scale = 1, cpuUs = threeSilosUs },
            new { call, server = "valkey", servers = 3, scale = 1, cpuUs = 4 },
        ];
    }

    [Fact]
    public void Memory_rows_combine_the_runs_of_one_type()
    {
        string table = FigureTables.Memory([Run(3), Run(1), Run(2)]).ToString();

        Assert.Contains("| String of 5 bytes | 2 (1–3) |", table);
        Assert.Contains("| Sorted set of 5 elements | 20 (10–30) |", table);

        static JsonElement Run(int bytes) =>
            JsonSerializer.SerializeToElement(new { rows = new[] { Row("string", bytes), Row("sorted-set", 10 * bytes) } });

        static object Row(string type, int residentBytesPerKey) =>
            new { type, size = 5, servers = new[] { new { server = "grid", residentBytesPerKey } } };
    }

    [Fact]
    public void A_sync_shows_the_last_round_and_the_bytes_for_one_replica()
    {
        JsonElement report = JsonSerializer.SerializeToElement(new
        {
            link = "1gbit",
            tls = true,
            dataBytes = 100,
            replicas = 2,
            joined = Sync(9, new { wireBytes = 120, rawBytes = 150 }),
            grid = new[] { Sync(8, null), Sync(3, new { wireBytes = 100, rawBytes = 100 }) },
            redis = Sync(4, null),
        });

        string table = FigureTables.Sync([report]).ToString();

        Assert.Contains(", s | 9 | 3 | 4 |", table);
        Assert.Contains("| 60 | 50 |  |", table);

        static object Sync(int seconds, object? primary) => new { seconds, primary, during = new { p99Ms = 1, failed = 0 } };
    }

    [Fact]
    public void A_sync_has_a_column_for_Valkey_if_that_was_measured()
    {
        var sync = new { seconds = 4, primary = new { wireBytes = 1 }, during = new { p99Ms = 1, failed = 0 } };
        var valkey = sync with { seconds = 2 };
        JsonElement report = JsonSerializer.SerializeToElement(
            new { link = "1gbit", tls = true, dataBytes = 1, replicas = 1, joined = sync, grid = new[] { sync }, redis = sync, valkey });

        string table = FigureTables.Sync([report]).ToString();

        Assert.Contains("| Redis | Valkey, LZ4 |", table);
        Assert.Contains(", s | 4 | 4 | 4 | 2 |", table);
    }

    [Fact]
    public void The_cost_of_a_backup_divides_the_rounds_with_one_by_those_without()
    {
        JsonElement report = JsonSerializer.SerializeToElement(new[] { Round(true, 0.6), Round(false, 0.5) });

        Assert.Contains("| CPU, % of a core | 60 | 50 | 1.20 |", FigureTables.Backup([report]).ToString());

        static object Round(bool backup, double cores) => new { backup, cores, p99Ms = 1 };
    }

    [Fact]
    public void The_README_quotes_the_medians_of_the_benchmarks_page()
    {
        string benchmarks = string.Join('\n', Page.Read(FigurePages.Benchmarks).Lines);
        string readme = string.Join('\n', Page.Read(FigurePages.Readme).Lines);

        Assert.Equal(Summary.Of(benchmarks), MarkedBlock.Read(readme, Summary.Block));
        Assert.Throws<InvalidDataException>(() => Summary.Of(MarkedBlock.Replace(benchmarks, "page", "")));
    }

    [Fact]
    public void The_summary_divides_the_median_of_Grid_by_that_of_its_peer()
    {
        const string Table = """
            | Large sync | Redis | Grid, new silos |
            | --- | --- | --- |
            | Until the replicas are in sync, s | 500 (1–900) | 1,250 (3–2,000) |
            """;
        string benchmarks = MarkedBlock.Replace(string.Join('\n', Page.Read(FigurePages.Benchmarks).Lines), "large-sync", Table);

        Assert.Contains(" | 1,250 | 500 | 2.50 | Redis |", Summary.Of(benchmarks));
    }

    [Fact]
    public void A_peak_with_failed_calls_is_refused() => Assert.Throws<InvalidDataException>(
        () => FigureTables.Peak([JsonElement.Parse("""{ "tls": true, "failed": 1, "rows": [], "measurements": [] }""")]));

    [Fact]
    public void Only_the_named_block_is_replaced()
    {
        const string Text = "before\n<!-- figures: a -->\n\nold\n\n<!-- end: a -->\nafter\n<!-- figures: open -->\n";

        Assert.Equal(Text.Replace("old", "new", StringComparison.Ordinal), MarkedBlock.Replace(Text, "a", "new"));
        Assert.Equal(Text, MarkedBlock.Replace(Text, "absent", "new"));
        Assert.Throws<InvalidDataException>(() => MarkedBlock.Replace(Text, "open", "new"));
    }

    [Fact]
    public void The_benchmarks_page_has_a_block_for_every_table()
    {
        string page = string.Join('\n', Page.Read(FigurePages.Benchmarks).Lines);
        Assert.All(FigurePages.Tables, table => Assert.NotEqual(page, MarkedBlock.Replace(page, table.Block, "new")));
    }
}
