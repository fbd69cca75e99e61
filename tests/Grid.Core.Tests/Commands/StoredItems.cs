using System.Buffers;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Storage;
using Xunit;
using Items = System.Collections.Generic.List<(string Key, string Value)>;

namespace Grid.Core.Tests.Commands;

/// <summary>Reads the items of collections as Latin-1 text, from a transaction or from a snapshot.</summary>
internal static class StoredItems
{
    public static Items Read(Collection? collection)
    {
        Items items = [];
        for (int rank = 0; rank < collection?.Count; rank++)
            items.Add(Texts(collection[rank]));
        return items;
    }

    /// <summary>Compares long lists much faster than <c>Assert.Equal</c>.</summary>
    public static void AssertSame(Items expected, Items actual)
    {
        if (!expected.SequenceEqual(actual))
            Assert.Equal(expected, actual);
    }

    public static (string, string) Texts(Item item) => (Encoding.Latin1.GetString(item.Key), Encoding.Latin1.GetString(item.Value));

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Digest(ShardStore store)
    {
        using ShardSnapshot snapshot = store.BeginSnapshot(store.LastVersion);
        ContentDigest digest = new();
        snapshot.Next(digest, int.MaxValue, int.MaxValue);
        return digest.ToString();
    }

    /// <summary>Copies a store through the snapshot format, in small pieces.</summary>
    public static ShardStore Reload(CommandRig rig)
    {
        ArrayBufferWriter<byte> payload = new();
        Copier copier = new(new SnapshotWriter(payload), new ShardStore(new PagePool()));
        copier.Writer.Begin(new SnapshotMetadata { Shard = 0, Lineage = "test", BasePosition = new LogPosition(1, 1), History = [] });
        using (ShardSnapshot snapshot = rig.Store.BeginSnapshot(rig.Version))
        {
            while (snapshot.Next(copier, 1000, 3000))
            {
            }
        }

        copier.Writer.End();
        payload.Write(new byte[8]);
        using SnapshotReader reader = new(copier, new SnapshotReaderOptions { VerifyChecksums = false });
        reader.Feed(payload.WrittenSpan);
        reader.Complete();
        return copier.Target;
    }

    /// <summary>Receives the items of a snapshot that has only collections.</summary>
    public sealed class Collector : ISnapshotSink
    {
        /// <summary>The items of each key.</summary>
        public Dictionary<string, Items> Entries { get; } = [];

        public void OnKeyspace(int id, string name)
        {
        }

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version) =>
            Assert.Fail("A string was read.");

        public void OnCollection(in CollectionPiece piece)
        {
            string key = Encoding.Latin1.GetString(piece.Key);
            if (piece.IsFirst)
                Entries.Add(key, []);
            for (SpanReader items = new(piece.Items); items.Remaining > 0;)
                Entries[key].Add(Texts(Item.Read(ref items)));
            Assert.Equal(piece.IsLast, Entries[key].Count == piece.TotalItems);
        }
    }

    private sealed record Copier(SnapshotWriter Writer, ShardStore Target) : ISnapshotSink, ISnapshotHandler
    {
        void ISnapshotSink.OnKeyspace(int id, string name) => Writer.BeginKeyspace(id, name);

        void ISnapshotSink.OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version) =>
            Assert.Fail("A string was read.");

        void ISnapshotSink.OnCollection(in CollectionPiece piece) => Writer.WriteCollection(piece);

        void ISnapshotHandler.OnKeyspace(int database, string name) => Target.GetOrCreate(database, name);

        void ISnapshotHandler.OnCollection(in CollectionPiece piece) => Target.Find("default")!.LoadPiece(piece);

        void ISnapshotHandler.OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
            Assert.Fail("A string was loaded.");

        void ISnapshotHandler.OnMetadata(SnapshotMetadata metadata)
        {
        }

        void ISnapshotHandler.OnVersions(ReadOnlySpan<ulong> versions)
        {
        }

        void ISnapshotHandler.OnExtra(string name, ReadOnlySpan<byte> value)
        {
        }

        void ISnapshotHandler.OnEnd(SnapshotTotals totals)
        {
        }
    }
}
