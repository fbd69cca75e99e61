using Grid.Client;
using Grid.Resp.Commands;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests how SYNC frames a file, and its limits. A test with a silo covers the file itself.</summary>
public sealed class SyncTests : IDisposable
{
    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public SyncTests()
    {
        _client = _rig.Connect();
        _rig.Export = static async (_, write, token) =>
        {
            await write("RED"u8.ToArray(), token);
            await write("IS"u8.ToArray(), token);
        };
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("PING", @"^\+PONG \$5 REDIS$")]
    [InlineData("REPLCONF capa eof rdb-only 1", @"^\+OK \$EOF:([0-9a-f]{40}) REDIS\1$")]
    public void The_connection_closes_after_the_file(string first, string output)
    {
        Assert.Matches(output, _client.Call(first, "SYNC", "PING"));
        Assert.True(_client.IsClosed);
    }

    [Theory]
    [InlineData("REPLCONF listening-port 6380", "-ERR Grid sends a snapshot but no stream of writes")]
    [InlineData("MULTI", "-ERR Command not allowed inside a transaction")]
    public void A_connection_that_cannot_use_the_file_gets_an_error(string first, string error) =>
        Assert.StartsWith($"+OK {error}", _client.Call(first, "SYNC"), StringComparison.Ordinal);

    [Fact]
    public void It_needs_the_permission_to_export()
    {
        _rig.SetUsers("reader *=read,scan", "backup *=export");
        Assert.StartsWith("+OK -NOPERM", _client.Call("AUTH reader reader", "SYNC"), StringComparison.Ordinal);
        Assert.Equal("+OK $5 REDIS", _client.Call("AUTH backup backup", "SYNC"));
    }

    [Theory]
    [InlineData(false, "^\\+OK -TRYAGAIN lost$")]
    [InlineData(true, "^\\+OK \\$EOF:[0-9a-f]{40} RED$")]
    public void A_failed_export_never_looks_complete(bool hasStarted, string output)
    {
        _rig.Export = async (_, write, token) =>
        {
            if (hasStarted)
                await write("RED"u8.ToArray(), token);
            throw new GridUnavailableException("lost");
        };
        Assert.Matches(output, _client.Call("REPLCONF capa eof", "SYNC"));
        Assert.Equal(hasStarted, _client.IsClosed);
    }

    [Fact]
    public void A_client_that_does_not_read_stops_the_export_and_excludes_others()
    {
        byte[] page = new byte[1 << 20];
        _rig.Export = async (_, write, token) =>
        {
            while (true)
                await write(page, token);
        };
        _client.Send("REPLCONF capa eof", "SYNC");
        _rig.RunAll();
        Assert.InRange(_client.Session.Replies.Bytes, page.Length, SyncCommands.MaxOutputBytes + page.Length);
        Assert.StartsWith("-TRYAGAIN This silo is already", _rig.Connect().Call("SYNC"), StringComparison.Ordinal);
        _client.Session.EndInput();
    }

    [Fact]
    public void A_file_that_must_start_with_its_length_is_limited()
    {
        _rig.Export = static (_, write, token) => write(new byte[SyncCommands.MaxBufferedBytes + 1], token).AsTask();
        Assert.StartsWith("-LIMIT a snapshot above 64 MiB", _client.Call("SYNC"), StringComparison.Ordinal);
    }
}
