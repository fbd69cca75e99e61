using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that commands that have not started count toward the port's memory.</summary>
public sealed class UnfinishedInputTests
{
    private static readonly string Set = $"SET a {new string('x', 50_000)}";

    [Fact]
    public void The_largest_queued_transaction_is_closed_at_the_limit()
    {
        using RespRig rig = new(maxBufferBytes: 1 << 20);
        RespRig.Client large = rig.Connect();
        RespRig.Client small = rig.Connect();
        large.Call(["MULTI", .. Enumerable.Repeat(Set, 15)]);
        Assert.False(large.IsClosed);
        small.Call(["MULTI", .. Enumerable.Repeat(Set, 10)]);
        Assert.True(large.IsClosed);
        Assert.StartsWith("*10 +OK", small.Call("EXEC"), StringComparison.Ordinal);
        Assert.Equal(0, rig.Server.Buffers.Bytes);
    }

    [Fact]
    public void A_command_counts_while_it_is_being_received()
    {
        using RespRig rig = new(maxBufferBytes: 1 << 20);
        RespRig.Client client = rig.Connect();
        client.Send("*2", "$4", "ECHO", "$2000000", new string('x', 1_500_000));
        Assert.True(client.IsClosed);
    }
}
