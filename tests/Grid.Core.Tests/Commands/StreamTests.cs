using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests what a comparison with a real server cannot: time, the cost of a change, and the behavior that is specific to Grid.</summary>
public sealed class StreamTests : IDisposable
{
    private readonly CommandRig _rig = new() { NowMs = 5000 };

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void Generated_IDs_increase_even_if_the_clock_goes_back()
    {
        Assert.Equal("5000-0", Run("XADD s * f v"));
        _rig.NowMs = 4000;
        Assert.Equal("5000-1", Run("XADD s * f v"));
        Run("XSETID s 5000-18446744073709551615");
        Assert.Equal("5001-0", Run("XADD s * f v"));
        Run("XSETID s 18446744073709551615-18446744073709551615");
        Assert.StartsWith("ERR The stream has exhausted", Run("XADD s * f v"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("XTRIM s MAXLEN 0 ACKED", "2", "1 3 5 6", 2)]
    [InlineData("XTRIM s ACKED MAXLEN 5", "1", "1 3 4 5 6", 2)]
    [InlineData("XTRIM s MINID 3 DELREF", "2", "3 4 5 6", 1)]
    [InlineData("XTRIM s MINID 3 KEEPREF", "2", "3 4 5 6", 2)]
    [InlineData("XADD s DELREF MAXLEN 1 7 f v", "7-0", "7", 0)]
    [InlineData("XADD s ACKED MINID 9 7 f v", "7-0", "1 3 5 6 7", 2)]
    [InlineData("XDELEX s ACKED IDS 4 1 2 2 6", "[2 1 -1 2]", "1 3 4 5 6", 2)]
    [InlineData("XDELEX s IDS 1 3 DELREF", "[1]", "1 2 4 5 6", 1)]
    [InlineData("XACKDEL s g ACKED IDS 2 1 2", "[1 -1]", "2 3 4 5 6", 1)]
    [InlineData("XACKDEL s missing IDS 1 1", "[-1]", "1 2 3 4 5 6", 2)]
    public void A_removal_treats_unread_and_pending_entries_as_its_policy_says(string command, string reply, string left, int pending)
    {
        Fill(entries: 6);
        Run("XREADGROUP GROUP g ada COUNT 4 STREAMS s >");
        Run("XACK s g 2 4");

        Assert.Equal(reply, Run(command));
        Assert.Equal($"[{string.Join(' ', left.Split(' ').Select(static id => $"[{id}-0 [f v]]"))}]", Run("XRANGE s - +"));
        Assert.StartsWith($"[{pending} ", Run("XPENDING s g"), StringComparison.Ordinal);
    }

    [Fact]
    public void Only_entries_that_have_been_idle_long_enough_are_claimed()
    {
        Fill(entries: 2);
        Run("XREADGROUP GROUP g ada COUNT 1 STREAMS s >");
        _rig.NowMs += 100;
        Run("XREADGROUP GROUP g ada STREAMS s >");
        _rig.NowMs += 50;

        Assert.Equal("[[1-0 ada 150 1]]", Run("XPENDING s g IDLE 51 - + 10"));
        Assert.Equal("[]", Run("XCLAIM s g bob 151 1-0 JUSTID"));
        Assert.Equal("[0-0 [1-0] []]", Run("XAUTOCLAIM s g bob 150 - JUSTID"));
        Assert.Equal("[[name ada pending 1 idle 50 inactive 50] [name bob pending 1 idle 0 inactive 0]]", Run("XINFO CONSUMERS s g"));
    }

    [Fact]
    public void A_read_that_finds_nothing_writes_at_most_once_a_second_so_that_waiters_do_not_wake_each_other()
    {
        Fill(entries: 0);
        Run("XREADGROUP GROUP g ada BLOCK 0 STREAMS s >");
        ulong version = _rig.Version;

        _rig.NowMs += 999;
        Assert.Equal("nil", Run("XREADGROUP GROUP g ada BLOCK 0 STREAMS s >"));
        Assert.Equal(version, _rig.Version);
        _rig.NowMs++;
        Run("XREADGROUP GROUP g ada STREAMS s >");
        Assert.Equal("[[name ada pending 0 idle 0 inactive -1]]", Run("XINFO CONSUMERS s g"));
    }

    [Fact]
    public void Approximate_trimming_is_exact_up_to_its_limit()
    {
        Fill(entries: 10);
        Assert.Equal("3", Run("XTRIM s MAXLEN ~ 2 LIMIT 3"));
        Assert.Equal("5", Run("XTRIM s MAXLEN ~ 2"));
        Assert.Equal("[[s [[10-0 [f v]]]]]", Run("XREAD STREAMS s +", isResp3: false));
    }

    [Fact]
    public void The_lag_is_known_until_an_unread_entry_is_deleted()
    {
        Fill(entries: 5);
        Run("XREADGROUP GROUP g ada COUNT 2 NOACK STREAMS s >");
        Assert.EndsWith("entries-read 2 lag 3]]", Run("XINFO GROUPS s"), StringComparison.Ordinal);
        Run("XDEL s 4");
        Assert.EndsWith("entries-read 2 lag nil]]", Run("XINFO GROUPS s"), StringComparison.Ordinal);
        Run("XREADGROUP GROUP g ada NOACK STREAMS s >");
        Assert.EndsWith("entries-read 5 lag 0]]", Run("XINFO GROUPS s"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_logged_change_does_not_grow_with_the_stream()
    {
        Fill(entries: 3000);
        Run("XREADGROUP GROUP g ada COUNT 2000 STREAMS s >");
        foreach (string command in new[] { "XADD s MAXLEN 2500 * f v", "XREADGROUP GROUP g bob COUNT 1 STREAMS s >", "XACK s g 700", "XGROUP DESTROY s g" })
        {
            ulong version = _rig.Version;
            Run(command);
            Assert.Equal(version + 1, _rig.Version);
            Assert.InRange(_rig.LastMutation.Length, 1, 256);
        }
    }

    private void Fill(int entries)
    {
        Run("XGROUP CREATE s g 0 MKSTREAM");
        for (int i = 1; i <= entries; i++)
            Run($"XADD s {i} f v");
    }

    private string Run(string command, bool isResp3 = true)
    {
        _rig.IsResp3 = isResp3;
        return Reply.Parse(_rig.Run(command.Split(' '))).ToPlainText();
    }
}
