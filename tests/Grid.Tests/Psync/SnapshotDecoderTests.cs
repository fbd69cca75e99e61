using System.Buffers;
using System.Text;
using Grid.Following.Psync;
using Grid.Formats;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;
using Xunit;

namespace Grid.Tests.Psync;

public sealed class SnapshotDecoderTests
{
    private static readonly string Mark = new('m', 40);

    private readonly RecordingTarget _target = new();

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Either_framing_carries_a_plain_or_compressed_snapshot_and_leaves_the_commands(bool isDiskless, bool isCompressed)
    {
        byte[] body = isCompressed ? Compress(Snapshot()) : Snapshot();
        (string header, string trailer) = isDiskless ? ($"\n\n$EOF:{Mark}\r\n", Mark) : ($"\n${body.Length}\r\n", "");
        byte[] wire = [.. Bytes(header), .. body, .. Bytes(trailer), .. "*1\r\n"u8];
        foreach (int chunkBytes in (int[])[1, 7, wire.Length])
        {
            _target.Commands.Clear();
            EntryLoader loader = NewLoader();
            Assert.Equal("*1\r\n"u8.ToArray(), Decode(loader, wire, chunkBytes));
            await loader.FlushAsync(TestContext.Current.CancellationToken);
            Assert.Equal(["a: GRID.FILL \u0001\0\u0002k0\u0005\u0007expired", "b: GRID.FILL \u0001\0\u0002k1\0\u0004kept"], _target.Commands);
            Assert.Equal(1, loader.StreamDatabase);
            Assert.Equal(FunctionPayload.Write([Bytes("#!lua name=one\n")]), loader.Functions.Payload);
        }
    }

    [Fact]
    public void Invalid_framing_is_an_error()
    {
        byte[] body = Snapshot();
        Assert.Throws<IOException>(() => Decode(NewLoader(), [.. Bytes($"${body.Length + 1}\r\n"), .. body, 0]));
        Assert.Throws<IOException>(() => Decode(NewLoader(), [.. Bytes($"${body.Length - 1}\r\n"), .. body]));
        Assert.Throws<IOException>(() => Decode(NewLoader(), [.. Bytes($"$EOF:{Mark}\r\n"), .. body, .. Bytes(Mark.ToUpperInvariant())]));
        Assert.Throws<IOException>(() => Decode(NewLoader(), Bytes("-ERR BGSAVE failed\r\n")));
        Assert.ThrowsAny<PayloadException>(() => Decode(NewLoader(), [.. Bytes($"$EOF:{Mark}\r\n"), .. Compress(body[..^3]), .. Bytes(Mark)]));
    }

    [Fact]
    public void A_type_that_Grid_lacks_is_named_unless_its_database_is_left_out()
    {
        EntryLoader loader = NewLoader();
        loader.OnSkipped("module ReJSON-RL", "document"u8);
        Assert.Equal("'document' of keyspace 'a', which has the type 'module ReJSON-RL'", loader.Stale.Describe().Example);
        loader.OnString([], "value"u8, expiryUnixMs: null);
        loader.OnSelectDb(2);
        loader.OnSkipped("module ReJSON-RL", "other"u8);
        Assert.Equal(2, loader.Stale.Describe().Omitted);
    }

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private static byte[] Snapshot()
    {
        ArrayBufferWriter<byte> file = new();
        RdbWriter rdb = new(file);
        rdb.WriteHeader();
        rdb.WriteAux("repl-stream-db", "1");
        rdb.WriteByte(RdbFormat.Function2);
        rdb.WriteString("#!lua name=one\n"u8);
        rdb.WriteEntry("k0"u8, "expired"u8, expiryUnixMs: 5);
        rdb.WriteSelectDb(1);
        rdb.WriteEntry("k1"u8, "kept"u8, expiryUnixMs: 0);
        rdb.WriteSelectDb(2);
        rdb.WriteEntry("k2"u8, "left out"u8, expiryUnixMs: 0);
        rdb.WriteEnd();
        RdbWriter.WriteChecksum(file, crc: 0);
        return file.WrittenSpan.ToArray();
    }

    private static byte[] Compress(byte[] plain)
    {
        ArrayBufferWriter<byte> wire = new();
        using VcsFrameWriter frame = new(wire, VcsStreamKind.Snapshot, VcsCodec.Lz4);
        frame.Write(plain);
        frame.Finish();
        return wire.WrittenSpan.ToArray();
    }

    /// <returns>The bytes after the snapshot.</returns>
    private static byte[] Decode(EntryLoader loader, byte[] wire, int chunkBytes = int.MaxValue)
    {
        using SnapshotDecoder decoder = new(loader);
        Queue<byte[]> chunks = new(wire.Chunk(Math.Min(chunkBytes, wire.Length)));
        ReadOnlyMemory<byte> input = default;
        while (!decoder.IsDone)
        {
            if (!decoder.Read(ref input) && !decoder.IsDone)
                input = chunks.Dequeue();
        }

        return [.. input.Span, .. chunks.SelectMany(static chunk => chunk)];
    }

    private EntryLoader NewLoader() => new(_target, new SourceSettings(_target.Link), stream: "");
}
