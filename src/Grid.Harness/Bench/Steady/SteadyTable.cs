using System.Globalization;

namespace Grid.Harness.Bench.Steady;

/// <summary>Prints the rows of <c>grid bench steady</c> as they are measured, so its columns have fixed widths.</summary>
internal sealed class SteadyTable(TextWriter output)
{
    private const string Header =
        "server      at s calls/s   bytes  p50 ms  p99 ms p99.9 ms  max ms failed server cores client cores  resident MiB";

    private bool _hasHeader;

    public void Add(SteadyRow row)
    {
        if (!_hasHeader)
            output.WriteLine(Header);
        _hasHeader = true;
        string resident = string.Join(' ', row.ResidentBytes.Select(static bytes => bytes >> 20));
        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{row.Server,-9} {row.AtSeconds,6:0} {row.CallsPerSecond,7} {row.MaxValueBytes,7} {Ms(row.P50Us),7} {Ms(row.P99Us),7} " +
            $"{Ms(row.P999Us),8} {Ms(row.MaxUs),7} {row.Failed,6} {row.ServerCores,12:0.0000} {row.ClientCores,12:0.0000}  {resident}"));

        string Ms(double microseconds) => row.Calls == 0 ? "" : (microseconds / 1000).ToString("0.00", CultureInfo.InvariantCulture);
    }
}
