using System.Globalization;
using System.Text.Json;

namespace Grid.Docs.Charts;

/// <summary>The throughput rows of the JSON output of <c>grid bench peers</c>.</summary>
internal sealed record Report(IReadOnlyList<Row> Rows, IReadOnlyDictionary<string, string> Versions, string Cpu, int Cores, long Failed)
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web) { RespectRequiredConstructorParameters = true };

    /// <summary>Returns the names of the servers that have a result, in report order.</summary>
    public string[] Servers() => [.. Rows.SelectMany(static row => row.Servers).Select(static result => result.Server).Distinct()];

    /// <summary>Reads a report.</summary>
    /// <param name="path">The JSON file.</param>
    /// <param name="rowNames">The rows to keep, in order, or null for all that measure throughput.</param>
    /// <exception cref="InvalidDataException">Calls failed during the run, or a row is missing.</exception>
    public static Report Read(string path, string[]? rowNames)
    {
        Report? report = JsonSerializer.Deserialize<Report>(File.ReadAllText(path), Json);
        Row[] rates = [.. report?.Rows.Where(static row => row.Unit == "operations/s").Select(NameClient) ?? []];
        if (report is null || rates.Length == 0)
            throw new InvalidDataException($"{path} has no throughput rows. Pass the output of 'grid bench peers --json'.");
        if (report.Failed > 0)
            throw new InvalidDataException($"{report.Failed} calls failed in the run of {path}. Run the benchmark again.");
        return report with { Rows = rowNames is null ? rates : [.. rowNames.Select(Find)] };

        Row Find(string name) => rates.FirstOrDefault(row => row.Name == name)
            ?? throw new InvalidDataException($"{path} has no throughput row '{name}'. Add it to --rows, and run the benchmark again.");
    }

    /// <summary>Returns the name under which the manual shows a server.</summary>
    public string Label(string server) => server switch
    {
        "grid-embedded" => "Grid, embedded",
        "grid-resp" => "Grid, Redis client",
        "valkey-wait" => "Valkey, WAIT 2",
        "valkey" when Versions.ContainsKey("valkey-wait") => "Valkey, asynchronous",
        _ => Capitalize(server),
    };

    /// <summary>Describes the versions and the machine.</summary>
    public string Conditions()
    {
        IEnumerable<string> products = Servers()
            .Select(server => $"{Capitalize(server.Split('-')[0])} {Versions.GetValueOrDefault(server, "").Split('+')[0]}")
            .Distinct();
        return $"{string.Join(", ", products)}. Servers and clients share {Cores} cores ({Cpu}).";
    }

    /// <summary>Formats a measurement with three significant digits.</summary>
    public static string Number(double value) =>
        double.Parse(value.ToString("G3", CultureInfo.InvariantCulture), CultureInfo.InvariantCulture)
            .ToString("#,0.##", CultureInfo.InvariantCulture);

    /// <summary>Returns the median. Of two middle values, it returns the mean.</summary>
    /// <exception cref="InvalidDataException">There are no values.</exception>
    public static double Median(IEnumerable<double> values) => values.Order().ToArray() is [_, ..] sorted
        ? (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2
        : throw new InvalidDataException("The reports lack a measurement. Run the benchmark again.");

    /// <summary>Returns the text with its first letter in upper case.</summary>
    public static string Capitalize(string text) => char.ToUpperInvariant(text[0]) + text[1..];

    /// <summary>Lists the result of BullMQ with those of the other Redis clients. The report names it after the server alone.</summary>
    private static Row NameClient(Row row) => row.Name == "production-bullmq"
        ? row with { Servers = [.. row.Servers.Select(static r => r.Server == "grid" ? r with { Server = "grid-resp" } : r)] }
        : row;
}
