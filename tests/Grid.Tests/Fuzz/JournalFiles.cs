using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Journal;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;

namespace Grid.Tests.Fuzz;

/// <summary>A silo's journal, used to fuzz its newest file and its checkpoint.</summary>
internal static class JournalFiles
{
    private static readonly (string Name, byte[] Contents)[] Files = [.. Lines().Select(static line => (line.Split(' ')[0], Convert.FromHexString(line.Split(' ')[1])))];
    private static readonly PagePool Pages = new();

    /// <summary>The original contents of the newest file.</summary>
    public static byte[] Newest => Files[^1].Contents;

    /// <summary>The checkpoint that the first copy's log continues from.</summary>
    public static byte[] Base => Files[0].Contents;

    /// <summary>Opens the journal with a replaced newest file and loads its copies.</summary>
    public static void Read(byte[] newest) => Read(Files[^1].Name, newest);

    /// <summary>Opens the journal with a replaced checkpoint and loads its copies.</summary>
    public static void ReadBase(byte[] data) => Read(Files[0].Name, data);

    private static void Read(string changed, byte[] changedContents)
    {
        SimFolder folder = new(new SimRandom(1));
        foreach ((string name, byte[] contents) in Files)
        {
            using IDiskFile file = folder.Create(name);
            file.Append(name == changed ? changedContents : contents);
            file.Flush();
        }

        folder.Flush();
        try
        {
            using CopyJournal journal = CopyJournal.Open(folder, new JournalOptions { Cluster = "golden", SegmentBytes = 600 });
            foreach (JournaledCopy found in journal.Found)
                found.Restore(id => new ShardCopy(found.Shard, new CopyName("silo", id ?? Guid.NewGuid()), Pages), new ReplicaOptions())?.Dispose();
        }
        catch (JournalRefusedException)
        {
            // This is the declared exception.
        }
    }

    /// <summary>Recomputes the checksums, as far as the records can be located.</summary>
    public static void Repair(byte[] file)
    {
        const int LengthAt = 12, BeginBytesAt = 32, HeaderBytesMin = 48;
        if (file.Length < HeaderBytesMin)
            return;
        long sequence = BinaryPrimitives.ReadInt64LittleEndian(file.AsSpan(16)), begin = BinaryPrimitives.ReadInt64LittleEndian(file.AsSpan(BeginBytesAt));
        int at = BinaryPrimitives.ReadInt32LittleEndian(file.AsSpan(LengthAt));
        if (at < HeaderBytesMin || begin < at || begin > file.Length)
            return;
        SegmentHeader.Seal(file.AsSpan(0, (int)begin));
        while (file.Length - at >= JournalFrame.HeadBytes && BinaryPrimitives.ReadInt32LittleEndian(file.AsSpan(at + 8)) is >= 0 and int body && body <= file.Length - at - JournalFrame.HeadBytes)
        {
            JournalFrame.Seal(file.AsSpan(at, JournalFrame.HeadBytes + body), sequence, at);
            at += JournalFrame.HeadBytes + body;
        }
    }

    private static string[] Lines([CallerFilePath] string own = "") =>
        File.ReadAllLines(Path.Combine(Path.GetDirectoryName(own)!, "../../Grid.Core.Tests/Disk/golden-journal-1.txt"));
}
