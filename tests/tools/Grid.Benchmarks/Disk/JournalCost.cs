using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;
using Grid.Core.Tests.Disk.Simulated;
using Grid.Formats.Mutations;
using Grid.Node.Disks;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;

namespace Grid.Benchmarks.Disk;

/// <summary>Compares journal writes with plain appends that flush as often, and recovery with plain reads of the same files.</summary>
internal static class JournalCost
{
    /// <summary>The command name. An optional argument selects a folder on the disk to measure.</summary>
    public const string CommandName = "journal";

    private const int Shards = 64;
    private const int Keys = 40_000;
    private const int RoundSets = 64;
    private const int Rounds = 200;
    private static readonly ReplicaOptions Loading = new();

    public static void Run(string? parent)
    {
        string home = Path.Combine(parent ?? Path.GetTempPath(), $"grid-journal-{Environment.ProcessId}");
        try
        {
            PagePool pages = new();
            Write(home, pages);
            Restore(home, pages);
        }
        finally
        {
            Directory.Delete(home, recursive: true);
        }
    }

    private static void Write(string home, PagePool pages)
    {
        using FileFolder folder = FileFolder.Open(home);
        using CopyJournal journal = CopyJournal.Open(folder, new JournalOptions { Cluster = "bench" });
        ShardCopy[] copies = [.. Enumerable.Range(0, Shards).Select(shard => new ShardCopy(shard, new CopyName("silo", Guid.NewGuid()), pages) { State = CopyState.Complete, Lineage = Guid.NewGuid() })];
        Sets sets = new();
        foreach (ShardCopy copy in copies)
        {
            sets.Begin(copy);
            for (int i = 0; i < Keys / RoundSets; i++)
                sets.Append(copy, RoundSets);
        }

        Round(journal, copies);
        foreach (ShardCopy copy in copies)
            journal.Begin(copy, Bases.Write(folder, copy, tag: copy.Shard, packed: true));
        Round(journal, copies);

        long bytes = journal.Counts.Written, taken = 0;
        for (int round = 0; round < Rounds; round++)
        {
            foreach (ShardCopy copy in copies)
                sets.Append(copy, RoundSets);
            long start = Stopwatch.GetTimestamp();
            Round(journal, copies);
            taken += Stopwatch.GetTimestamp() - start;
        }

        bytes = journal.Counts.Written - bytes;
        double journaled = taken / (double)Stopwatch.Frequency, plain = WritePlainly(folder, bytes);
        Print($"written           {Rounds * Shards * RoundSets / journaled:N0} sets of 100 B a second, {bytes / journaled / 1e6:N0} MB/s, {Rounds / journaled:N0} flushes a second");
        Print($"ratio of times    {journaled / plain:F2} to plain appends with as many flushes");
        foreach (ShardCopy copy in copies)
            copy.Dispose();
    }

    private static double WritePlainly(FileFolder folder, long bytes)
    {
        byte[] piece = new byte[bytes / Rounds];
        using IDiskFile file = folder.Create("plain");
        long start = Stopwatch.GetTimestamp();
        for (int round = 0; round < Rounds; round++)
        {
            file.Append(piece);
            file.Flush();
        }

        double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        folder.Delete("plain");
        return seconds;
    }

    private static void Restore(string home, PagePool pages)
    {
        using FileFolder folder = FileFolder.Open(home);
        long start = Stopwatch.GetTimestamp(), bytes = 0;
        byte[] piece = new byte[1 << 20];
        foreach (string name in folder.List())
        {
            using Stream stream = folder.OpenRead(name);
            bytes += stream.Length;
            while (stream.Read(piece) > 0)
            {
            }
        }

        double plain = Stopwatch.GetElapsedTime(start).TotalSeconds;
        start = Stopwatch.GetTimestamp();
        using CopyJournal journal = CopyJournal.Open(folder, new JournalOptions { Cluster = "bench" });
        double opened = Stopwatch.GetElapsedTime(start).TotalSeconds;
        long entries = 0;
        Parallel.ForEach(journal.Found, found =>
        {
            using ShardCopy copy = found.Restore(id => new ShardCopy(found.Shard, new CopyName("silo", id!.Value), pages), Loading)!;
            Interlocked.Add(ref entries, copy.Store.Entries);
        });
        double restored = Stopwatch.GetElapsedTime(start).TotalSeconds;
        Print($"restored          {bytes / 1e6:N0} MB with {entries:N0} entries in {restored:F2} s on {Environment.ProcessorCount} processors: {bytes / restored / 1e6:N0} MB/s; the journal was open after {opened:F2} s");
        Print($"ratio of times    {restored / plain:F1} to plain reading of the same files, {bytes / plain / 1e6:N0} MB/s");
    }

    private static void Round(CopyJournal journal, ShardCopy[] copies)
    {
        bool more = true;
        while (more)
        {
            foreach (ShardCopy copy in copies)
            {
                journal.Take(copy);
                if (journal.IsFull)
                    journal.Write(flush: false);
            }

            more = journal.HasMore;
            journal.Write(flush: !more);
        }

        foreach (ShardCopy copy in copies)
        {
            journal.Confirm(copy);
            if (copy.Persisted != copy.Log.EndOffset)
                throw new InvalidOperationException($"Shard {copy.Shard} is on disk up to {copy.Persisted} of {copy.Log.EndOffset}.");
        }
    }

    private static void Print(FormattableString line) => Console.WriteLine(line.ToString(CultureInfo.InvariantCulture));

    /// <summary>Generates sets of realistic 100-byte values to random 16-byte keys.</summary>
    private sealed class Sets
    {
        private readonly Random _random = new(1);
        private readonly byte[] _key = new byte[16];
        private readonly byte[] _value = new byte[100];
        private readonly byte[] _buffer = new byte[RoundSets * 200];

        public void Begin(ShardCopy copy)
        {
            Append(copy, Mutation.WriteBarrier(_buffer), 1);
            Append(copy, Mutation.WriteCreateKeyspace(_buffer, 0, "bench"), 1);
        }

        public void Append(ShardCopy copy, int count)
        {
            int length = 0;
            for (int i = 0; i < count; i++)
            {
                BinaryPrimitives.WriteInt64LittleEndian(_key, _random.Next(Keys));
                _random.NextBytes(_value.AsSpan(0, 50));
                length += Mutation.WriteSet(_buffer.AsSpan(length), 0, _key, _value, 0);
            }

            Append(copy, length, count);
            copy.ApplyUpTo(copy.Log.EndOffset);
        }

        private void Append(ShardCopy copy, int length, int count) =>
            copy.Append(new LogSlice { Epoch = 1, FirstOffset = copy.Log.EndOffset + 1, Count = count, Bytes = _buffer.AsSpan(0, length) });
    }
}
