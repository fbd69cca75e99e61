using System.Globalization;
using System.Xml;
using System.Xml.Linq;

namespace Grid.TestRunner;

/// <summary>Lists the slowest tests of a run, from the TRX files of its steps.</summary>
internal static class SlowestTests
{
    private const int Count = 20;
    private const int MaxNameLength = 200;

    public static IEnumerable<string> Describe(IEnumerable<string> files) => files
        .SelectMany(Read)
        .OrderByDescending(static test => test.Seconds)
        .Take(Count)
        .Select(static test => FormattableString.Invariant($"{test.Seconds,8:F1} s  {string.Concat(test.Name.Take(MaxNameLength))}"))
        .Prepend("The slowest tests:");

    private static IEnumerable<(string Name, double Seconds)> Read(string file)
    {
        try
        {
            return from result in XDocument.Load(file).Descendants()
                   where result.Name.LocalName == "UnitTestResult"
                   let duration = TimeSpan.Parse((string?)result.Attribute("duration") ?? "0", CultureInfo.InvariantCulture)
                   select ((string?)result.Attribute("testName") ?? "", duration.TotalSeconds);
        }
        catch (Exception failure) when (failure is IOException or XmlException)
        {
            // A step that crashed or was stopped leaves no complete file. The report already has its failure.
            return [];
        }
    }
}
