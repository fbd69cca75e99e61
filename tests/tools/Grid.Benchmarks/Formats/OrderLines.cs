using System.Globalization;
using Grid.Harness.Bench.Sync;

namespace Grid.Benchmarks.Formats;

/// <summary>Prints the first records of data set J as JSON Lines, for <c>grid import</c>.</summary>
internal static class OrderLines
{
    public const string CommandName = "orders";

    public static void Run(string count)
    {
        DataSet orders = DataSet.All.Single(static set => set.Name == 'J');
        long records = long.Parse(count, CultureInfo.InvariantCulture);
        byte[] value = new byte[DataSet.ValueBytesMax];
        using BufferedStream output = new(Console.OpenStandardOutput(), 1 << 20);
        for (long index = 0; index < records; index++)
        {
            output.Write(value, 0, orders.WriteValue(index, value));
            output.WriteByte((byte)'\n');
        }
    }
}
