using Grid.Harness.Bench.Peers;
using Grid.Harness.Processes;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>The report of <c>grid bench peers</c>: medians, ranges, the best peer and the ratio to it.</summary>
public sealed class PeersReportTests
{
    [Fact]
    public void Where_more_is_better_the_grid_is_compared_with_the_fastest_other_one()
    {
        PeersRowReport report = Report("get", ("grid", 300), ("redis", 90), ("valkey", 110), ("grid", 900), ("redis", 100), ("valkey", 130), ("grid", 360), ("redis", 500), ("valkey", 120));
        Assert.Equal([("grid", 360.0), ("redis", 100.0), ("valkey", 120.0)], report.Servers.Select(static server => (server.Server, server.Value)));
        Assert.Equal([300.0, 900.0, 360.0], report.Servers[0].Rounds);
        Assert.Equal(("valkey", 3.0), (report.BestOther, report.Ratio));
    }

    [Fact]
    public void Where_less_is_better_it_is_compared_with_the_quickest()
    {
        PeersRowReport report = Report("get-one", ("grid", 100), ("redis", 60), ("garnet", 50));
        Assert.Equal(("garnet", 2.0), (report.BestOther, report.Ratio));
    }

    [Fact]
    public void A_server_all_of_whose_calls_failed_is_not_the_quickest()
    {
        PeersRowReport others = Report("get-one", ("grid", 100), ("redis", 0), ("garnet", 50)), ours = Report("get-one", ("grid", 0), ("redis", 60)), alone = Report("get", ("grid", 100), ("redis", 0));
        Assert.Equal(("garnet", 2.0), (others.BestOther, others.Ratio));
        Assert.Equal(("redis", null), (ours.BestOther, ours.Ratio));
        Assert.Equal((null, null), (alone.BestOther, alone.Ratio));
    }

    [Fact]
    public void The_cost_of_a_data_directory_is_compared_with_silos_without_one()
    {
        PeersRowReport report = Report("replicated-disk", ("grid", 95), ("grid-in-memory", 100));
        Assert.Equal(("grid-in-memory", 0.95), (report.BestOther, report.Ratio));
    }

    [Fact]
    public void The_median_of_two_rounds_lies_between_them() => Assert.Equal(150, Report("set", ("grid", 100), ("grid", 200)).Servers[0].Value);

    [Fact]
    public void Without_the_grid_nothing_is_compared()
    {
        PeersRowReport report = Report("get", ("redis", 100));
        Assert.Equal(("redis", null), (report.BestOther, report.Ratio));
    }

    [Fact]
    public void The_table_has_a_line_for_each_server_and_the_comparison_in_the_grids()
    {
        PeersRow row = PeersRow.All.Single(static row => row.Name == "set");
        PeersRowReport report = PeersRowReport.Of(
            row,
            [
                new("set", "grid", 200_000, 1234.4, 2.04, 4, 0), new("set", "redis", 200_000, 800, 6, 5.58, 0),
                new("set", "redis", 100_000, 800, 6, 5.58, 0), new("set", "grid", 400_000, 1234.4, 2.04, 4, 0),
            ]);
        Assert.Equal(
            [
                ["set, 1 x 256", "grid", "300,000 operations/s", "200,000-400,000", "1,234 us", "2.0 us", "4.0 us", "6.0 us", "2.00 (redis)", "1.00-4.00"],
                ["", "redis", "150,000 operations/s", "100,000-200,000", "800.0 us", "6.0 us", "5.6 us", "11.6 us", "", ""],
            ],
            PeersTable.Lines(report));
    }

    [Fact]
    public void An_idle_server_reports_no_calls()
    {
        PeersRowReport report = PeersRowReport.Of(PeersRow.All.Single(static row => row.Name == "idle"), [new("idle", "grid", 4.96, null, null, null, 0)]);
        Assert.Equal([["idle CPU, one server", "grid", "5.0 ms/s", "", "", "", "", "", "", ""]], PeersTable.Lines(report));
    }

    [Fact]
    public void A_round_without_a_figure_has_no_ratio()
    {
        PeersRowReport report = Report("get-steady", ("grid", 50), ("garnet", 100), ("grid", 60), ("garnet", 0), ("grid", 200), ("garnet", 100));
        Assert.Equal([0.5, 2], report.RoundRatios);
    }

    [Fact]
    public void The_other_clients_of_Grid_are_not_its_competitors()
    {
        PeersRowReport report = Report("production-set-1x1", ("grid", 100), ("grid-embedded", 400), ("grid-resp", 300), ("valkey", 50));
        Assert.Equal(("valkey", 2.0), (report.BestOther, report.Ratio));
    }

    [Fact]
    public void The_production_tables_have_the_median_latency_and_the_ratios_of_the_measured_servers()
    {
        PeersRowReport[] rows =
        [
            Report("production-set-1x1", ("grid", 6000), ("grid-embedded", 9000), ("valkey", 12_000), ("valkey-wait", 4000)),
            Report("production-get-1x1", ("grid", 2000), ("grid-embedded", 8000), ("valkey", 1000)),
        ];
        Assert.Equal(
            [
                ["per second (p50)", "grid", "grid-embedded", "valkey", "valkey-wait"],
                ["three copies, set, 1 x 1", "6,000 (7.0 us)", "9,000 (7.0 us)", "12,000 (7.0 us)", "4,000 (7.0 us)"],
                ["three copies, get, 1 x 1", "2,000 (7.0 us)", "8,000 (7.0 us)", "1,000 (7.0 us)", ""],
            ],
            ProductionTable.Figures(rows));
        Assert.Equal(
            [
                ["ratio", "grid / valkey", "grid / valkey-wait", "grid-embedded / grid"],
                ["three copies, set, 1 x 1", "0.50", "1.50", "1.50"],
                ["three copies, get, 1 x 1", "2.00", "", "4.00"],
            ],
            ProductionTable.Ratios(rows));
    }

    [Theory]
    [InlineData("processor\t: 0\nmodel\t\t: 1\nmodel name\t: AMD EPYC 7R13\n", "AMD EPYC 7R13")]
    [InlineData("processor\t: 0\nCPU part\t: 0xd0c\n", null)]
    public void The_CPU_name_comes_from_cpuinfo(string text, string? name) => Assert.Equal(name, CpuModel.Parse(text.Split('\n')));

    private static PeersRowReport Report(string row, params (string Server, double Value)[] measured) =>
        PeersRowReport.Of(
            PeersRow.All.Single(known => known.Name == row),
            measured.Select(one => new PeersMeasurement(row, one.Server, one.Value, 1, 1, 1, 0) { P50Us = 7 }));
}
