using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Tests.Commands;
using Grid.Tests.Formats.Rdb;
using Xunit;

namespace Grid.Tests.Fuzz;

/// <summary>The targets that bring collections into Grid.</summary>
internal static partial class FuzzTargets
{
    [ThreadStatic]
    private static CommandRig? _transferRig;

    private static CommandRig TransferRig => _transferRig ??= new CommandRig();

    private static byte[][] RdbCollections() =>
    [
        .. RdbCollectionSamples.All.Values.Select(static sample => RdbCollectionSamples.File(sample.Header, sample.Type, sample.Value)),
        .. RdbCollectionSamples.WithExpiries.Values.Select(static sample => RdbCollectionSamples.File(sample.Header, sample.Type, sample.Value)),
    ];

    /// <summary>Returns payloads without their footer, which the target adds so that the corruption gets past the checksum.</summary>
    private static byte[][] DumpedValues() =>
        [.. RdbCollectionSamples.All.Values.Where(static sample => sample.Type < 30).Select(static sample => (byte[])[sample.Type, .. sample.Value]),
            [24, .. RdbCollectionSamples.WithExpiries["Redis 24"].Value]];

    private static byte[][] Pieces() => [.. DumpedValues().Select(static value =>
    {
        Restore(value);
        return Encoding.Latin1.GetBytes(Reply.Parse(TransferRig.Run("GRID.PIECE", "k", "0")).Text!);
    })];

    private static void ReadRdbCollections(byte[] input)
    {
        using RdbReader reader = new(new CollectionIgnorer(), new RdbReaderOptions { ValueBytesMax = 1 << 20 });
        foreach (byte[] piece in input.Chunk(7))
            reader.Feed(piece);
        reader.Complete();
    }

    private static void Restore(byte[] input)
    {
        if (input.Length > 0)
            ExpectUsable("RESTORE", "k", "0", Encoding.Latin1.GetString(TransferCommandTests.Payload(input[0], input[1..])), "REPLACE");
    }

    private static void LoadPiece(byte[] input) => ExpectUsable("GRID.LOAD", "k", Encoding.Latin1.GetString(input));

    /// <summary>Runs a command that writes key k, and then commands that rely on the invariants of whatever it stored.</summary>
    private static void ExpectUsable(params ReadOnlySpan<string> command)
    {
        string reply = TransferRig.Run(command);
        Assert.DoesNotContain("internal error", reply, StringComparison.Ordinal);
        foreach (string read in reply[0] == '-' ? [] : new[] { "DUMP k", "XINFO STREAM k FULL", "ZRANGE k 0 -1 WITHSCORES", "HGETALL k" })
            Assert.DoesNotMatch("^-ERR (internal error|the command is malformed)", TransferRig.Run(read.Split(' ')));
    }

    private sealed class CollectionIgnorer : IRdbCollectionHandler
    {
        public void OnSelectDb(int database)
        {
        }

        public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
        {
        }

        public void OnSkipped(string typeName, ReadOnlySpan<byte> key)
        {
        }

        public void OnCollection(ReadOnlySpan<byte> key, EntryType type, long? expiryUnixMs)
        {
        }

        public void OnItem(Item item, long expiryUnixMs)
        {
        }

        public void OnCollectionEnd(ulong oversizedBytes)
        {
        }
    }
}
