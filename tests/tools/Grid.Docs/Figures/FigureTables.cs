using System.Text.Json;
using Grid.Docs.Charts;

namespace Grid.Docs.Figures;

/// <summary>Builds each published table from the JSON output of its benchmark's runs.</summary>
internal static class FigureTables
{
    public static Table<JsonElement> Sync(JsonElement[] reports)
    {
        JsonElement first = reports.First();
        string link = first.Text("link").Replace("gbit", " Gbit/s", StringComparison.Ordinal);
        link = link == "loopback" ? "over loopback" : $"at {link}";
        List<(string, IEnumerable<JsonElement>)> columns =
        [
            ("Grid, new silos", reports.Select(static report => report.GetProperty("joined"))),
            ("Grid, warm silos", reports.Select(static report => report.Items("grid").Last())),
            ("Redis", reports.Select(static report => report.GetProperty("redis"))),
        ];
        if (first.TryGetProperty("valkey", out JsonElement valkey) && valkey.ValueKind == JsonValueKind.Object)
            columns.Add(("Valkey, LZ4", reports.Select(static report => report.GetProperty("valkey"))));
        string setup = $"{Report.Number(first.Number("dataBytes") / 1e6)} MB {link}, {Security(first)}";
        Table<JsonElement> table = new(setup, [.. columns]);
        table.Add("Until the replicas are in sync, s", static sync => sync.Number("seconds"));
        table.Add("p99 of concurrent writes, ms", static sync => sync.Number("during", "p99Ms"));
        table.Add("Failed writes", static sync => sync.Number("during", "failed"));
        table.Add(
            "Sent to each replica, % of the data",
            sync => 100 * sync.Number("primary", "wireBytes") / first.Number("replicas") / first.Number("dataBytes"),
            static sync => sync.TryGetProperty("primary", out JsonElement silo) && silo.ValueKind == JsonValueKind.Object);
        return table;
    }

    public static Table<JsonElement> Everyday(JsonElement[] reports)
    {
        JsonElement[] secure = [.. reports.Where(HasTls).SelectMany(static report => report.Items("rows"))];
        JsonElement[] plain = [.. reports.Where(static report => !HasTls(report)).SelectMany(static report => report.Items("rows"))];
        Table<JsonElement> table = new(
            "Fixed rates", ("Grid, TLS", secure.Of("grid")), ("Valkey, TLS", secure.Of("valkey")), ("Grid, no TLS", plain.Of("grid")))
        {
            Ratios = [("Grid / Valkey", 0, 1), ("TLS / no TLS", 0, 2)],
        };
        foreach (double rate in secure.Select(static round => round.Number("callsPerSecond")).Distinct())
        {
            string load = rate > 0 ? $"{Report.Number(rate)} calls/s" : "Idle";
            if (rate > 0)
            {
                table.Add($"{load}: p50, ms", static round => round.Number("p50Us") / 1000, HasRate);
                table.Add($"{load}: p99, ms", static round => round.Number("p99Us") / 1000, HasRate);
            }

            table.Add($"{load}: CPU, % of a core", static round => 100 * round.Number("serverCores"), HasRate);

            bool HasRate(JsonElement round) => round.Number("callsPerSecond") == rate;
        }

        table.Add("Memory per server, MiB", static round => round.Items("residentBytes").Average(static size => size.Number()) / (1 << 20));
        return table;
    }

    public static Table<JsonElement> Embedded(JsonElement[] reports)
    {
        JsonElement report = reports.Single();
        JsonElement[] rounds = report.Items("measurements");
        Table<JsonElement> table = new(
            $"Microseconds, {Security(report)}",
            ("Grid, embedded", rounds.Of("grid-embedded")),
            ("Grid, external", rounds.Of("grid")),
            ("Valkey", rounds.Of("valkey")));
        foreach ((string calls, Func<JsonElement, bool> filter) in Workloads(report))
        {
            table.Add($"{calls}: p50", static round => round.Number("p50Us"), filter);
            table.Add($"{calls}: CPU per call", static round => round.Number("serversUs") + round.Number("clientUs"), filter);
        }

        return table;
    }

    public static Table<JsonElement> Page(JsonElement[] reports) =>
        Requests(reports.Single(), ("page", "Ten reads"), ("empty", "Empty page"));

    public static Table<JsonElement> Instances(JsonElement[] reports)
    {
        JsonElement[] rounds = reports.Single().Items("rounds");
        Table<JsonElement> table = new(
            ApplicationSetup(reports.Single()),
            ("Six embedded", rounds.Of("six")),
            ("Six embedded, leased", rounds.Of("six-leased")),
            ("Three clients", rounds.Of("clients")),
            ("Three clients, leased", rounds.Of("clients-leased")),
            ("Valkey", rounds.Of("valkey")))
        {
            Ratios = [("Six with leases / Valkey", 1, 4), ("Clients with leases / Valkey", 3, 4)],
        };
        table.Add("Ten reads: p50, ms", static round => round.Number("p50Us") / 1000, HasRoute("page"));
        table.Add("Ten reads: p99, ms", static round => round.Number("p99Us") / 1000, HasRoute("page"));
        table.Add("Ten reads: CPU, % of a core", static round => 100 * round.Number("serverCores"), HasRoute("page"));
        table.Add("One write: p50, ms", static round => round.Number("p50Us") / 1000, HasRoute("write"));
        table.Add("Longest write after a client is killed, ms", static round => round.Number("maxUs") / 1000, HasRoute("write-after-kill"));
        return table;

        static Func<JsonElement, bool> HasRoute(string route) => round => round.Text("route") == route;
    }

    /// <summary>Compares Grid with itself. The attribute has no effect with Valkey, so its two columns show the noise.</summary>
    public static Table<JsonElement> Placement(JsonElement[] reports)
    {
        JsonElement report = reports.Single();
        Table<JsonElement> table = new(
            ApplicationSetup(report),
            ("Grid", Rounds("grid", "grain")),
            ("Grid, `[PlaceWithState]`", Rounds("grid", "placed-grain")),
            ("Valkey", Rounds("valkey", "grain")),
            ("Valkey, repeated", Rounds("valkey", "placed-grain")))
        {
            Ratios = [("`[PlaceWithState]` / Grid", 1, 0)],
        };
        table.Add("p50, ms", static round => round.Number("p50Us") / 1000);
        table.Add("p99, ms", static round => round.Number("p99Us") / 1000);
        table.Add("CPU, % of a core", static round => 100 * round.Number("serverCores"));
        return table;

        IEnumerable<JsonElement> Rounds(string server, string route) =>
            report.Items("rounds").Of(server).Where(round => round.Text("route") == route);
    }

    public static Table<JsonElement> Deployment(JsonElement[] reports)
    {
        Table<JsonElement> table = Application(reports.Single());
        table.Add("First start of all instances, s", static round => round.Number("startSeconds"));
        table.Add("Memory of all processes, MiB", static round => round.Number("residentBytes") / (1 << 20));
        table.Add("Rolling restart, s", static round => round.Number("deploySeconds"));
        table.Add("Meanwhile: p50, ms", static round => round.Number("p50Us") / 1000);
        table.Add("Meanwhile: p99, ms", static round => round.Number("p99Us") / 1000);
        table.Add("Meanwhile: longest request, ms", static round => round.Number("maxUs") / 1000);
        table.Add("Meanwhile: failed requests", static round => round.Number("failed"));
        return table;
    }

    public static Table<JsonElement> Grains(JsonElement[] reports)
    {
        Table<JsonElement> table = new("Microseconds, no TLS", Columns(reports.Single().Items(), static round => round.Text("api")));
        table.Add("p50", static round => round.Number("p50Us"));
        table.Add("p99", static round => round.Number("p99Us"));
        table.Add("Silo CPU per call", static round => round.Number("silosUs"));
        return table;
    }

    public static Table<JsonElement> Peak(JsonElement[] reports)
    {
        JsonElement report = reports.Single();
        JsonElement[] rounds = report.Items("measurements");
        Table<JsonElement> table = new(
            $"Thousand calls/s, {Security(report)}",
            ("Grid", rounds.Of("grid")),
            ("Grid, embedded", rounds.Of("grid-embedded")),
            ("Valkey", rounds.Of("valkey")),
            ("Valkey, `WAIT 2`", rounds.Of("valkey-wait")));
        foreach ((string calls, Func<JsonElement, bool> filter) in Workloads(report))
            table.Add(calls, static round => round.Number("value") / 1000, filter);
        return table;
    }

    public static Table<JsonElement> SameClient(JsonElement[] reports)
    {
        JsonElement report = reports.Single();
        JsonElement[] rounds = report.Items("measurements");
        Table<JsonElement> table = new(
            $"Thousand calls/s, {Security(report)}", ("Grid, Redis port", rounds.Of("grid")), ("Valkey", rounds.Of("valkey")))
        {
            Ratios = [("Grid / Valkey", 0, 1)],
        };
        foreach ((string calls, Func<JsonElement, bool> filter) in Workloads(report))
            table.Add(calls, static round => round.Number("value") / 1000, filter);
        return table;
    }

    /// <summary>Shows the calls with the highest ratio to Valkey at their usual size, with either number of servers.</summary>
    public static Table<JsonElement> Calls(JsonElement[] reports)
    {
        const int ShownCalls = 10;
        JsonElement[] rounds = reports.Single().Items("rounds");
        string[] calls = [.. rounds.Select(static round => round.Text("call")).Distinct()];
        Table<JsonElement> table = new(
            "CPU per call, µs, no TLS",
            ("Grid, one silo", Rounds("grid", servers: 1)),
            ("Valkey, one server", Rounds("valkey", servers: 1)),
            ("Grid, three silos", Rounds("grid", servers: 3)),
            ("Valkey, three servers", Rounds("valkey", servers: 3)),
            ("", Rounds("grid", servers: 1, scale: 10)),
            ("", Rounds("valkey", servers: 1, scale: 10)))
        {
            HiddenColumns = 2,
            Ratios = [("Grid / Valkey, one", 0, 1), ("Grid / Valkey, three", 2, 3), ("Growth, Grid", 4, 0), ("Growth, Valkey", 5, 1)],
            Note = $"The median ratio of all {calls.Length} calls is {MedianRatio(1)} with one server, and {MedianRatio(3)} with three.",
        };
        foreach (string call in calls.OrderByDescending(call => Math.Max(Ratio(call, 1), Ratio(call, 3))).Take(ShownCalls))
            table.Add(call, static round => round.Number("cpuUs"), round => round.Text("call") == call);
        return table;

        IEnumerable<JsonElement> Rounds(string server, int servers, int scale = 1) =>
            rounds.Of(server).Where(round => round.Number("servers") == servers && round.Number("scale") == scale);

        double Cost(string server, string call, int servers) =>
            Report.Median(Rounds(server, servers).Where(round => round.Text("call") == call).Select(static round => round.Number("cpuUs")));

        double Ratio(string call, int servers) => Cost("grid", call, servers) / Cost("valkey", call, servers);

        string MedianRatio(int servers) => Report.Number(Report.Median(calls.Select(call => Ratio(call, servers))));
    }

    public static Table<JsonElement> Failover(JsonElement[] reports)
    {
        ILookup<string, JsonElement> faults = reports.Single().Items().ToLookup(static run => run.Text("what").Split(' ')[0]);
        Table<JsonElement> table = new("Grid, TLS and users", ("A silo is killed", faults["kill"]), ("A silo stops", faults["stop"]));
        table.Add("Longest write, ms", static run => run.Number("longestMs"));
        table.Add("The same for shards without a copy on that silo", static run => run.Number("untouchedLongestMs"));
        table.Add("Failed writes", static run => run.Number("failed"));
        table.Add("Keys that lost an acknowledged write", static run => run.Number("lost"));
        return table;
    }

    public static Table<JsonElement> Memory(JsonElement[] reports)
    {
        JsonElement[] rows = [.. reports.SelectMany(static report => report.Items("rows"))];
        JsonElement[] results = [.. rows.SelectMany(static row => row.Items("servers"))];
        Table<JsonElement> table = new("Bytes per key, no TLS", ("Grid", results.Of("grid")), ("Valkey", results.Of("valkey")))
        {
            Ratios = [("Grid / Valkey", 0, 1)],
        };
        foreach (IGrouping<string, JsonElement> runs in rows.GroupBy(Describe))
        {
            IEnumerable<JsonElement> own = runs.SelectMany(static row => row.Items("servers"));
            table.Add(runs.Key, static result => result.Number("residentBytesPerKey"), own.Contains);
        }

        return table;

        static string Describe(JsonElement row)
        {
            string type = Report.Capitalize(row.Text("type").Replace('-', ' '));
            return $"{type} of {Report.Number(row.Number("size"))} {(type == "String" ? "bytes" : "elements")}";
        }
    }

    public static Table<JsonElement> Restore(JsonElement[] reports)
    {
        JsonElement report = reports.Single();
        Table<JsonElement> table = new(
            $"Grid, {Report.Number(report.Number("bytes") / 1e6)} MB, mutual TLS",
            Columns(report.Items("runs"), static run => run.Text("indexes")));
        table.Add("Backup, s", static run => run.Number("backupMs") / 1000);
        table.Add("Restore with `--exact`, s", static run => run.Number("restoreMs") / 1000);
        return table;
    }

    public static Table<JsonElement> Client(JsonElement[] reports)
    {
        ILookup<string, JsonElement> runs = reports.Single().Items().ToLookup(static run => run.Text("client"));
        Table<JsonElement> table = new(
            "One call, mutual TLS", ("Grid", runs["grid"]), ("Grid, Native AOT", runs["grid-aot"]), ("StackExchange.Redis", runs["redis"]))
        {
            Ratios = [("Grid / StackExchange.Redis", 0, 2), ("With Native AOT", 1, 2)],
        };
        table.Add("Lines of code", static run => run.Number("lines"));
        table.Add("Packages", static run => run.Number("packages"));
        table.Add("Published files, MiB", static run => run.Number("outputBytes") / (1 << 20));
        table.Add("CPU time, ms", static run => 1000 * run.Number("cpuSeconds"));
        table.Add("Peak memory, MiB", static run => run.Number("residentBytes") / (1 << 20));
        return table;
    }

    public static Table<JsonElement> Backup(JsonElement[] reports)
    {
        ILookup<bool, JsonElement> rounds = reports.Single().Items().ToLookup(static round => round.GetProperty("backup").GetBoolean());
        Table<JsonElement> table = new("Grid, 10,000 sets/s, no TLS", ("Continuous backup", rounds[true]), ("No backup", rounds[false]))
        {
            Ratios = [("Ratio", 0, 1)],
        };
        table.Add("CPU, % of a core", static round => 100 * round.Number("cores"));
        table.Add("p99, ms", static round => round.Number("p99Ms"));
        return table;
    }

    /// <summary>Creates an empty table for a benchmark of the web application.</summary>
    private static Table<JsonElement> Application(JsonElement report)
    {
        JsonElement[] rounds = report.Items("rounds");
        return new(ApplicationSetup(report), ("Grid, embedded", rounds.Of("grid")), ("Valkey", rounds.Of("valkey")))
        {
            Ratios = [("Grid / Valkey", 0, 1)],
        };
    }

    private static string ApplicationSetup(JsonElement report) =>
        $"{Report.Number(report.Number("requestsPerSecond"))} requests/s, " +
        $"hosts {Report.Number(report.Number("roundTripMs"))} ms apart, no TLS";

    /// <summary>Builds a table of some routes of the web application.</summary>
    private static Table<JsonElement> Requests(JsonElement report, params (string Route, string Label)[] routes)
    {
        Table<JsonElement> table = Application(report);
        foreach ((string route, string label) in routes)
        {
            table.Add($"{label}: p50, ms", static round => round.Number("p50Us") / 1000, HasRoute);
            table.Add($"{label}: p99, ms", static round => round.Number("p99Us") / 1000, HasRoute);
            table.Add($"{label}: CPU, % of a core", static round => 100 * round.Number("serverCores"), HasRoute);

            bool HasRoute(JsonElement round) => round.Text("route") == route;
        }

        return table;
    }

    /// <summary>Returns the label of each row of <c>grid bench peers</c>, and a filter for its rounds.</summary>
    private static IEnumerable<(string Calls, Func<JsonElement, bool> Filter)> Workloads(JsonElement report)
    {
        if (report.Number("failed") > 0)
            throw new InvalidDataException("Calls failed during the run. Run the benchmark again.");
        foreach (Row row in report.GetProperty("rows").Deserialize<Row[]>(JsonSerializerOptions.Web)!)
            yield return (row.Label(), round => round.Text("row") == row.Name);
    }

    private static (string, IEnumerable<JsonElement>)[] Columns(JsonElement[] runs, Func<JsonElement, string> heading) =>
        [.. runs.GroupBy(heading, static (name, own) => (name, own))];

    private static bool HasTls(JsonElement report) => report.GetProperty("tls").GetBoolean();

    private static string Security(JsonElement report) => HasTls(report) ? "mutual TLS" : "no TLS";

    private static IEnumerable<JsonElement> Of(this JsonElement[] runs, string server) => runs.Where(run => run.Text("server") == server);

    private static string Text(this JsonElement json, string name) => json.GetProperty(name).ToString();

    private static double Number(this JsonElement json, params string[] path) => json.At(path).GetDouble();

    private static JsonElement[] Items(this JsonElement json, params string[] path) => [.. json.At(path).EnumerateArray()];

    private static JsonElement At(this JsonElement json, string[] path) => path.Aggregate(json, static (at, name) => at.GetProperty(name));
}
