using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Core.Tests.Consensus;

/// <summary>Tests the encoding of voter messages and state. Voters persist it, so the golden file must stay readable.</summary>
public sealed class VoterCodecTests
{
    private static readonly Voter One = new(new Guid(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11), "10.0.0.1:11111", "west");
    private static readonly Voter Other = new(new Guid(2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11), "10.0.0.2:11111");
    private static readonly VoterSet Set = new() { Cluster = new Guid(3, 0, 0, new byte[8]), Number = 5, Voters = [One, Other] };
    private static readonly RegisterValue Value = new(7, new Guid(4, 0, 0, new byte[8]), "data"u8.ToArray());
    private static readonly RegisterValue Cleared = new(8, new Guid(5, 0, 0, new byte[8]), null);
    private static readonly Ballot Low = new(5, 1, 0x0A);
    private static readonly Ballot High = new(5, 2, -1);
    private static readonly Register Written = new("shard/3", High, Low, Value);
    private static readonly Succession Next = new(Set, [Written, new Register("é", Low, Low, Cleared)]);

    private static readonly object[] Messages =
    [
        new ReadRequest("shard/3"),
        new PrepareRequest("shard/3", Low),
        new AcceptRequest("shard/3", Low, High, Value),
        new HaltRequest(High),
        new SucceedRequest(High, Next),
        new CopyRequest(),
        new InstallRequest(Next),
        new HeldAnswer(Low, Value),
        new HeldAnswer(default, null),
        new TakenAnswer(),
        new RefusedAnswer(High),
        new HaltedAnswer(),
        new HaltedAnswer(Low, Next, [Written]),
        new ContentsAnswer([Written]),
        new MovedAnswer(Set),
        new BehindAnswer(),
        new WrongVoterAnswer(One.Id),
        new RegisterEntry(new Register("shard/3", High, default, null)),
        new HaltEntry(High, default, null),
        new HaltEntry(High, Low, Next),
        new InstallEntry(Next),
    ];

    [Fact]
    public void Each_message_has_the_bytes_of_the_golden_file() =>
        Assert.Equal(Golden(), Messages.Select(static message => $"{message.GetType().Name} {Convert.ToHexString(Bytes(message))}"));

    [Fact]
    public void The_golden_file_is_read_and_written_as_it_is() =>
        Assert.All(Golden(), static line => Assert.Equal(line.Split(' ')[1], Convert.ToHexString(Bytes(Read(Convert.FromHexString(line.Split(' ')[1]))))));

    [Fact]
    public void The_golden_file_has_every_message() => Assert.Equal(
        typeof(VoterRequest).Assembly.GetTypes()
            .Where(static type => (typeof(VoterRequest).IsAssignableFrom(type) || typeof(VoterAnswer).IsAssignableFrom(type) || typeof(VoterEntry).IsAssignableFrom(type)) && !type.IsAbstract)
            .Select(static type => type.Name).Where(static name => name != nameof(NoAnswer)).Order(),
        Golden().Select(static line => line.Split(' ')[0]).Distinct().Order());

    [Fact]
    public void Fields_of_a_later_version_are_passed_over()
    {
        foreach (byte[] bytes in Messages.Select(Bytes))
        {
            byte[] longer = [.. bytes, 1, 2, 3];
            BinaryPrimitives.WriteInt32LittleEndian(longer.AsSpan(1), bytes.Length - 5 + 3);
            Assert.Equal(bytes, Bytes(Read(longer)));
        }
    }

    [Fact]
    public void A_corrupt_message_is_malformed_or_another_message()
    {
        foreach (byte[] bytes in Messages.Select(Bytes))
        {
            for (int at = 0; at < bytes.Length; at++)
            {
                Assert.Throws<MalformedException>(() => Read(bytes[..at]));
                foreach (byte value in (byte[])[0, 1, 0x7F, 0x80, 0xFF])
                {
                    byte[] corrupt = [.. bytes];
                    corrupt[at] = value;
                    Assert.True(Record.Exception(() => Read(corrupt)) is null or MalformedException);
                }
            }
        }
    }

    [Fact]
    public void An_answer_that_never_came_cannot_be_sent() => Assert.Throws<ArgumentException>(static () => Bytes(new NoAnswer()));

    private static string[] Golden([CallerFilePath] string path = "") => File.ReadAllLines(Path.Combine(Path.GetDirectoryName(path)!, "golden-voters-1.txt"));

    private static byte[] Bytes(object message)
    {
        PooledBuffer buffer = PooledBuffer.Rent(16);
        try
        {
            if (message is VoterRequest request)
                VoterCodec.Write(buffer, request);
            else if (message is VoterAnswer answer)
                VoterCodec.Write(buffer, answer);
            else
                VoterCodec.Write(buffer, (VoterEntry)message);
            return buffer.Span.ToArray();
        }
        finally
        {
            buffer.Release();
        }
    }

    private static object Read(byte[] bytes)
    {
        SpanReader reader = new(bytes);
        object message = bytes.Length == 0 || bytes[0] < 64 ? VoterCodec.ReadRequest(ref reader) : bytes[0] < 128 ? VoterCodec.ReadAnswer(ref reader) : VoterCodec.ReadEntry(ref reader);
        Assert.Equal(0, reader.Remaining);
        return message;
    }
}
