using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests in which order a shard lets the callers of different clients take elements. A caller is the time at which it began to wait.</summary>
public sealed class TurnTests : IDisposable
{
    private readonly CommandRig _rig = new();
    private string _source = "list";

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("list", "RPUSH q x", "LPOP q")]
    [InlineData("zset", "ZADD q 1 x", "ZPOPMIN q")]
    [InlineData("group g", "XADD q * f v", "XREADGROUP GROUP g c COUNT 1 STREAMS q >")]
    public void Callers_are_served_by_age_whichever_client_asks_first(string source, string add, string take)
    {
        _source = source;
        if (source == "group g")
            _rig.Run("XGROUP", "CREATE", "q", "g", "$", "MKSTREAM");
        Assert.Equal((Turn.Empty, Turn.Empty), (Ask(client: 1, asker: 10, other: 20), Ask(client: 2, asker: 30)));
        _rig.Run(add.Split(' '));
        Assert.Equal((Turn.Later, Turn.Now, Turn.Later), (Ask(2, 30), Ask(1, 10, other: 20), Ask(2, 30)));

        // The first client's next caller keeps its place before it has asked.
        _rig.Run(take.Split(' '));
        _rig.Run(add.Split(' '));
        Assert.Equal((Turn.Later, Turn.Now), (Ask(2, 30), Ask(1, 20)));
        _rig.Run(take.Split(' '));
        _rig.Run(add.Split(' '));
        Assert.Equal(Turn.Now, Ask(2, 30));
    }

    [Fact]
    public void A_client_that_has_left_holds_up_no_one()
    {
        Ask(1, 10);
        Ask(1, asker: 0);
        _rig.Run("RPUSH", "q", "x");
        Assert.Equal(Turn.Now, Ask(2, 30));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_that_does_not_take_its_element_loses_its_place(bool keepsAsking)
    {
        Ask(1, 10);
        _rig.NowMs += 60_000;
        _rig.Run("RPUSH", "q", "x");
        Assert.Equal(Turn.Later, Ask(2, 30));
        _rig.NowMs += WaitingLines.GraceMs - 1;
        if (keepsAsking)
            Assert.Equal(Turn.Now, Ask(1, 10));
        Assert.Equal(Turn.Later, Ask(2, 30));
        _rig.NowMs++;
        Assert.Equal(Turn.Now, Ask(2, 30));
    }

    [Fact]
    public void A_backlog_ends_the_turns_only_if_it_has_an_element_for_every_caller()
    {
        Ask(1, 10, other: 11, callers: WaitingLines.MinBacklog);
        _rig.Run(["RPUSH", "q", .. Enumerable.Repeat("x", WaitingLines.MinBacklog)]);
        Assert.Equal(Turn.Later, Ask(2, 30));
        _rig.Run("RPUSH", "q", "x");
        Assert.Equal(Turn.Backlog, Ask(2, 30));
    }

    [Theory]
    [InlineData("list")]
    [InlineData("group g")]
    public void Every_caller_gets_to_see_an_error(string source)
    {
        _source = source;
        Ask(1, 10);
        _rig.Run("SET", "q", "text");
        Assert.Equal(Turn.Now, Ask(2, 30));
    }

    private Turn Ask(int client, int asker, int other = 0, int callers = 1) =>
        (Turn)int.Parse(Reply.Parse(_rig.Run("GRID.TURN", "q", _source, $"{client}", $"{asker}", $"{other}", $"{callers}")).Text!);
}
