using System.Text.RegularExpressions;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests what the RESP port holds for clients that do not read, and how it ends their connections.</summary>
public sealed class RespBufferTests : IDisposable
{
    /// <summary>Memory is scarce from 16 MiB, and a connection pauses with 4 MiB of output.</summary>
    private const int Limit = 32 << 20;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly string Padding = new('x', 32 << 10);

    private readonly RespRig _rig = new(maxBufferBytes: Limit);
    private readonly RespRig.Client _client;

    public RespBufferTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void A_pipeline_that_is_written_before_it_is_read_completes()
    {
        Assert.Equal(400, Echo(_client, 400));
        Assert.InRange(_client.Session.Replies.Bytes, 4 << 20, 5 << 20);
        _client.Session.OnStalled(RespSession.ReadAheadTimeout - Second);
        Assert.Equal(Enumerable.Range(0, 400), Numbers(ReadAll(_client)));
        Assert.Equal((false, 0), (_client.IsClosed, _rig.Server.Buffers.Bytes));
    }

    [Fact]
    public void A_client_that_reads_slowly_is_slowed_down_at_the_limit_and_loses_nothing()
    {
        int sent = Echo(_client, 1000);
        Assert.InRange(sent, 500, 520);
        _client.Session.OnStalled(RespSession.StallTimeout - Second);
        Assert.Equal(Enumerable.Range(0, sent), Numbers(ReadAll(_client)));
        Assert.False(_client.IsClosed);
    }

    [Theory]
    [InlineData(1000, 30)]
    [InlineData(200, 300)]
    public void A_pipeline_that_cannot_continue_ends_with_an_error_after_the_commands_that_ran(int commands, int seconds)
    {
        Echo(_client, commands);
        _client.Session.OnStalled(TimeSpan.FromSeconds(seconds));
        Assert.True(_client.Send("SET a 1"));
        Assert.False(_client.IsClosed);
        string replies = ReadAll(_client);
        Assert.Equal(Enumerable.Range(0, 128), Numbers(replies));
        Assert.StartsWith("-LIMIT this command and all later ones were not run", replies[replies.IndexOf('-')..], StringComparison.Ordinal);
        Assert.True(_client.IsClosed);
        Assert.Empty(_rig.InFlight);
    }

    [Fact]
    public void A_client_that_does_not_read_the_error_either_is_closed()
    {
        Echo(_client, 1000);
        _client.Session.OnStalled(RespSession.StallTimeout);
        _client.Session.OnStalled((2 * RespSession.StallTimeout) - Second);
        Assert.False(_client.IsClosed);
        _client.Session.OnStalled(2 * RespSession.StallTimeout);
        Assert.True(_client.IsClosed);
    }

    [Fact]
    public void A_paused_client_stays_until_memory_is_scarce()
    {
        Echo(_client, 100);
        _client.Session.OnStalled(TimeSpan.FromDays(1));
        Assert.False(_client.IsClosed);

        Echo(_rig.Connect(), 1000);
        Assert.Equal("+PONG", _rig.Connect().Call("PING"));
        _client.Session.OnStalled(RespSession.StallTimeout);
        Assert.True(_client.IsClosed);
        Assert.EndsWith("the RESP port is short of memory", _client.Violation, StringComparison.Ordinal);
    }

    [Fact]
    public void Above_the_limit_the_connection_that_holds_the_most_is_closed()
    {
        RespRig.Client other = _rig.Connect();
        _client.Call($"SETRANGE a {(1 << 20) - 1} x");
        _client.Send([.. Enumerable.Repeat("GET a", 20)]);
        other.Send([.. Enumerable.Repeat("GET a", 15)]);
        _rig.RunAll();
        Assert.Equal((true, false), (_client.IsClosed, other.IsClosed));
        Assert.Equal(15 << 20, _rig.Server.Buffers.Bytes);
        other.Session.Dispose();
        Assert.Equal(0, _rig.Server.Buffers.Bytes);
    }

    [Theory]
    [InlineData(7, 3600, false)]
    [InlineData(9, 59, false)]
    [InlineData(9, 60, true)]
    public void A_paused_subscriber_is_closed_only_after_a_minute_above_the_soft_limit(int mebibytes, int seconds, bool isClosed)
    {
        _client.Call("SUBSCRIBE news");
        FallBehind(mebibytes, seconds);
        Assert.Equal(isClosed, _client.IsClosed);
    }

    [Fact]
    public void A_subscriber_that_catches_up_gets_another_minute()
    {
        _client.Call("SUBSCRIBE news");
        FallBehind(mebibytes: 9, seconds: 59);
        _client.Read();
        FallBehind(mebibytes: 9, seconds: 59);
        Assert.False(_client.IsClosed);
    }

    /// <summary>Sends numbered commands with large replies until the session accepts no more.</summary>
    /// <returns>The number of commands sent.</returns>
    private static int Echo(RespRig.Client client, int count)
    {
        int sent = 0;
        for (bool isOpen = true; isOpen && sent < count; sent++)
            isOpen = client.Send($"ECHO #{sent}{Padding}");
        return sent;
    }

    private static string ReadAll(RespRig.Client client) =>
        string.Concat(Enumerable.Range(0, int.MaxValue).Select(_ => client.Read()).TakeWhile(static text => text.Length > 0));

    private static IEnumerable<int> Numbers(string replies) =>
        Regex.Matches(replies, @"#(\d+)").Select(static match => int.Parse(match.Groups[1].Value));

    private void FallBehind(int mebibytes, int seconds)
    {
        for (int i = 0; i < mebibytes; i++)
            Assert.True(_rig.Server.Topics.PublishAsync("news"u8.ToArray(), new byte[1 << 20]).AsTask().IsCompletedSuccessfully);
        _client.Session.OnStalled(Second);
        _rig.Time.AdvanceTo(_rig.Time.NowMs + (seconds * 1000L));
        _client.Session.OnStalled(TimeSpan.FromSeconds(seconds));
    }
}
