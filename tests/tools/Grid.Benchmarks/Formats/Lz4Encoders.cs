using System.Diagnostics;
using Grid.Formats.Lz4;
using Grid.Harness.Bench.Sync;
using K4os.Compression.LZ4.Encoders;

namespace Grid.Benchmarks.Formats;

/// <summary>Compares Grid's LZ4 encoder with that of K4os, on linked 64 KiB blocks of the data sets of <c>grid bench sync</c>.</summary>
internal static class Lz4Encoders
{
    public const string CommandName = "lz4";

    private const int BlockBytes = 64 << 10;
    private const int InputBytes = 16 << 20;
    private const int Rounds = 9;

    private static readonly byte[] Output = new byte[2 * BlockBytes];

    public static void Run()
    {
        foreach (DataSet data in DataSet.All)
        {
            byte[] input = Generate(data);
            (Result Grid, Result K4os)[] rounds = [.. Enumerable.Range(0, Rounds).Select(_ => (MeasureGrid(input), MeasureK4os(input)))];
            Console.WriteLine($"{data.Name}: Grid {Median(rounds.Select(static round => round.Grid))}");
            Console.WriteLine($"{data.Name}: K4os {Median(rounds.Select(static round => round.K4os))}");
        }
    }

    private static Result Median(IEnumerable<Result> results) => results.OrderBy(static result => result.Time).ElementAt(Rounds / 2);

    /// <summary>Returns keys and values in random order, as in a snapshot.</summary>
    private static byte[] Generate(DataSet data)
    {
        Random random = new(1);
        byte[] key = new byte[DataSet.KeyBytes];
        byte[] value = new byte[DataSet.ValueBytesMax];
        using MemoryStream input = new();
        while (input.Length < InputBytes)
        {
            long record = random.NextInt64(data.Records);
            data.WriteKey(record, key);
            input.Write(key);
            input.Write(value, 0, data.WriteValue(record, value));
        }

        return input.ToArray();
    }

    private static Result MeasureGrid(byte[] input)
    {
        using Lz4BlockEncoder encoder = new();
        return Measure(input, block =>
        {
            encoder.Append(block);
            return encoder.Encode(Output, Lz4Effort.Full).Length;
        });
    }

    private static Result MeasureK4os(byte[] input)
    {
        using LZ4FastChainEncoder encoder = new(BlockBytes, extraBlocks: 2);
        return Measure(input, block =>
        {
            encoder.TopupAndEncode(block, Output, forceEncode: true, allowCopy: true, out _, out int encoded);
            return encoded;
        });
    }

    private static Result Measure(byte[] input, Func<ReadOnlySpan<byte>, int> encode)
    {
        long bytes = 0;
        long began = Stopwatch.GetTimestamp();
        for (int at = 0; at < InputBytes; at += BlockBytes)
            bytes += encode(input.AsSpan(at, BlockBytes));
        return new Result(bytes, Stopwatch.GetElapsedTime(began));
    }

    private readonly record struct Result(long Bytes, TimeSpan Time)
    {
        public override string ToString() => $"{100.0 * Bytes / InputBytes:0.0}% of the size, {InputBytes / Time.TotalMicroseconds:0} MB/s";
    }
}
