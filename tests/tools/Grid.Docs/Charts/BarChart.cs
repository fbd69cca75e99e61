using System.Xml.Linq;

namespace Grid.Docs.Charts;

/// <summary>Draws a report as an SVG image. Each row is a panel with its own scale, because rows differ by orders of magnitude.</summary>
internal static class BarChart
{
    private const int Width = 800;
    private const int Margin = 14;
    private const int HeaderHeight = 58;
    private const int PanelsPerLine = 3;
    private const int PanelsLeft = 152;
    private const int PanelWidth = 214;
    private const int LongestBar = 100;
    private const int LineHeight = 17;

    private const string Legend = "Operations per second (p50 latency in µs), by clients x calls in flight. Each panel has its own scale.";

    private const string Style = """

            text { font: 12px system-ui, sans-serif; fill: #1f2328 }
            .title { font-size: 15px; font-weight: 600 }
            .name { font-weight: 600 }
            .note { fill: #59636e }
            .page { fill: #fff }
            .grid { fill: #3b82d0 }
            .other { fill: #afb8c1 }
            .range { fill: #1f2328 }

        """;

    private static readonly XNamespace Svg = "http://www.w3.org/2000/svg";

    public static string Draw(Report report, string title)
    {
        List<XElement> shapes =
        [
            Text(Margin, 24, title, "title"),
            Text(Margin, 42, Legend, "note"),
        ];
        int top = HeaderHeight;
        foreach (Row[] line in report.Rows.Chunk(PanelsPerLine))
        {
            string[] servers = [.. report.Servers().Where(server => line.Any(row => row.Of(server) is not null))];
            shapes.AddRange(servers.Select((server, index) => Text(Margin, Baseline(top, index), report.Label(server))));
            shapes.AddRange(line.SelectMany((row, index) => Panel(row, servers, PanelsLeft + (index * PanelWidth), top)));
            top = Baseline(top, servers.Length) - 2;
        }

        shapes.Add(Text(Margin, top + 8, $"Medians and ranges. {report.Conditions()}", "note"));
        int height = top + 20;
        XElement image = new(
            Svg + "svg",
            new XAttribute("width", Width),
            new XAttribute("height", height),
            new XAttribute("viewBox", $"0 0 {Width} {height}"),
            new XAttribute("role", "img"),
            new XElement(Svg + "title", title),
            new XElement(Svg + "style", Style),
            Rectangle(0, 0, Width, height, "page"),
            shapes);
        return $"{image}\n".ReplaceLineEndings("\n");
    }

    private static IEnumerable<XElement> Panel(Row row, string[] servers, int left, int top)
    {
        yield return Text(left, Baseline(top, -1), row.Label(), "name");
        double scale = LongestBar / row.Servers.Max(static result => result.Rounds.Max());
        foreach (Result result in row.Servers)
        {
            int baseline = Baseline(top, Array.IndexOf(servers, result.Server));
            double lowest = result.Rounds.Min() * scale;
            double highest = result.Rounds.Max() * scale;
            bool isGrid = result.Server.StartsWith("grid", StringComparison.Ordinal);
            yield return Rectangle(left, baseline - 11, result.Value * scale, 13, isGrid ? "grid" : "other");
            yield return Rectangle(left + lowest, baseline - 5, highest - lowest, 1, "range");
            yield return Text(left + highest + 5, baseline, result.Label());
        }
    }

    /// <summary>Returns the position of a panel's line. Its heading is line -1.</summary>
    private static int Baseline(int top, int line) => top + 10 + ((line + 1) * LineHeight);

    private static XElement Text(double x, double y, string text, string? style = null) => Shape("text", x, y, style, text);

    private static XElement Rectangle(double x, double y, double width, double height, string style) =>
        Shape("rect", x, y, style, new XAttribute("width", Math.Round(width, 1)), new XAttribute("height", height));

    private static XElement Shape(string name, double x, double y, string? style, params object[] contents) => new(
        Svg + name,
        new XAttribute("x", Math.Round(x, 1)),
        new XAttribute("y", y),
        style is null ? null : new XAttribute("class", style),
        contents);
}
