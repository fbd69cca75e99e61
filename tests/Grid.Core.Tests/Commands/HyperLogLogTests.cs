using System.Net.Sockets;
using System.Text;
using Grid.Commands.HyperLogLogs;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Xunit;

namespace Grid.Core.Tests.Commands;

public sealed class HyperLogLogTests : IDisposable
{
    private const string Header = "HYLL\u0001\0\0\0\0\0\0\0\0\0\0\u0080";

    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task Values_move_both_ways_between_Grid_and_a_real_server_with_equal_counts()
    {
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: true);
        HashSet<char> encodings = [];
        for (int added = 0, size = 1; added < 60_000; added += size, size *= 3)
        {
            string[] add = ["PFADD", "k", .. Enumerable.Range(added, size).Select(static i => $"{new string('x', i % 20)}{i}")];
            Assert.Equal(server.Send(add), Run(add));
            Assert.Equal(server.Send(add), Run(add));
            Reply count = server.Send("PFCOUNT", "k");
            Assert.Equal(count, Run("PFCOUNT", "k"));

            // The server's value has a cached count, which the next PFADD must make stale.
            (string ours, string theirs) = (Run("GET", "k").Text!, server.Send("GET", "k").Text!);
            Assert.Equal(theirs[4], ours[4]);
            encodings.Add(ours[4]);
            server.Send("SET", "k", ours);
            Run("SET", "k", theirs);
            Assert.Equal((count, count), (server.Send("PFCOUNT", "k"), Run("PFCOUNT", "k")));
            foreach (string[] command in (string[][])[["PFADD", "m", $"m{size}"], ["PFCOUNT", "m", "k"], ["PFMERGE", "m", "k"], ["PFCOUNT", "m"]])
                Assert.Equal(server.Send(command), Run(command));
        }

        Assert.Equal(2, encodings.Count);
    }

    [Fact]
    public void The_sparse_encoding_is_that_of_Redis()
    {
        Run("PFADD", "k", "a", "b", "c");
        Assert.Equal(Header + "`\u00f3\u0080P\u00b1\u0084K\u00fb\u0080BZ", Run("GET", "k").Text);
    }

    [Theory]
    [InlineData("text", "WRONGTYPE")]
    [InlineData("HYLL\0\0\0\0\0\0\0\0\0\0\0\u0080short", "WRONGTYPE")]
    [InlineData("HYLL\u0002\0\0\0\0\0\0\0\0\0\0\u0080\u007f\u00ff", "WRONGTYPE")]
    [InlineData(Header + "\u007f", "INVALIDOBJ")]
    [InlineData(Header + "\u007f\u00fe", "INVALIDOBJ")]
    [InlineData(Header + "\u007f\u00fe\u0083", "INVALIDOBJ")]
    public void Another_or_a_corrupt_string_is_an_error(string value, string error)
    {
        Run("SET", "k", value);
        Assert.All(
            [Run("PFADD", "k", "a"), Run("PFCOUNT", "k"), Run("PFMERGE", "m", "k")],
            reply => Assert.StartsWith(error, reply.Text, StringComparison.Ordinal));
    }

    [Fact]
    public void Adding_to_a_dense_value_logs_only_the_changed_part_and_keeps_the_expiry()
    {
        Run(["PFADD", "k", .. Enumerable.Range(0, 3000).Select(static i => $"{i}")]);
        Run("EXPIRE", "k", "10");
        Assert.Equal("1", Run("PFADD", "k", "new").Text);
        Assert.InRange(_rig.LastMutation.Length, 1, 200);
        Run("PFMERGE", "k");
        Assert.Equal("10", Run("TTL", "k").Text);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(3000)]
    public void A_value_is_estimated_once_until_it_changes(int elements)
    {
        Run(["PFADD", "k", .. Enumerable.Range(0, elements).Select(static i => $"{i}")]);
        string stored = Run("GET", "k").Text!;
        string? count = Run("PFCOUNT", "k").Text;
        UInt128 fingerprint = EstimateCache.FingerprintOf(Encoding.Latin1.GetBytes(stored));
        Assert.Equal(count, $"{_rig.Context.Estimates.Find(fingerprint)}");
        Assert.Equal(stored, Run("GET", "k").Text);

        // Only the cache can return this count.
        _rig.Context.Estimates.Add(fingerprint, 1);
        Assert.Equal("1", Run("PFCOUNT", "k").Text);
        Assert.Equal("1", Run("PFADD", "k", "new").Text);
        Assert.Equal(Run("PFCOUNT", "k", "k"), Run("PFCOUNT", "k"));
    }

    private Reply Run(params string[] command) => Reply.Parse(_rig.Run(command));
}
