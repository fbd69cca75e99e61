using System.IO.Hashing;
using Grid.Formats.Checksums;
using Grid.Formats.Lz4;

namespace Grid.Benchmarks.Formats;

/// <summary>Compares Grid's checksum loops with those of System.IO.Hashing, without a warm-up, as in a new silo's first sync.</summary>
internal static class Checksums
{
    public const string CommandName = "checksums";

    private const int TotalMiB = 100;

    private static readonly byte[] Block = new byte[64 << 10];

    public static void Run()
    {
        Measure("XXH3, library", static () => XxHash3.HashToUInt64(Block));
        Measure("XXH3, Grid", static () => Xxh3.Hash(Block));
        Measure("xxHash32, library", static () => XxHash32.HashToUInt32(Block));
        Measure("xxHash32, Grid", static () => Lz4Checksum.Of(Block));
    }

    private static void Measure(string name, Func<ulong> hashBlock)
    {
        // Exclude the first compilation.
        hashBlock();
        TimeSpan start = Environment.CpuUsage.TotalTime;
        for (int bytes = 0; bytes < TotalMiB << 20; bytes += Block.Length)
            hashBlock();
        TimeSpan used = Environment.CpuUsage.TotalTime - start;
        Console.WriteLine($"{name}: {used.TotalMilliseconds:f0} ms of CPU time for {TotalMiB} MiB");
    }
}
