using Grid.Docs.Charts;
using Grid.Docs.Figures;
using Grid.Docs.Site;

const string Usage = """
    Usage: dotnet run -c Release --project tests/tools/Grid.Docs -- COMMAND
      site                                   Build the documentation site in artifacts/docs/site. A broken link is an error.
      figures REPORTS ROOT                   Write the reports of tests/figures into the README and the manual under ROOT.
      chart REPORT.json TITLE [ROW,...]      Print the output of 'grid bench peers --json' as an SVG chart.
      table REPORT.json                      Print the same as a Markdown table.
    """;

try
{
    switch (args)
    {
        case ["site"]:
            Console.WriteLine($"The site is in {SiteBuilder.Build()}.");
            return 0;
        case ["figures", string reports, string root]:
            return FigurePages.Write(reports, root, Console.Error) ? 0 : 1;
        case ["chart", string report, string title, .. { Length: <= 1 } rows]:
            Console.Write(BarChart.Draw(Report.Read(report, rows.SingleOrDefault()?.Split(',')), title));
            return 0;
        case ["table", string report]:
            Console.Write(MarkdownTable.Write(Report.Read(report, rowNames: null)));
            return 0;
        default:
            Console.Error.WriteLine(Usage);
            return 2;
    }
}
catch (Exception failure) when (failure is InvalidDataException or IOException or System.Text.Json.JsonException)
{
    Console.Error.WriteLine(failure.Message);
    return 1;
}
