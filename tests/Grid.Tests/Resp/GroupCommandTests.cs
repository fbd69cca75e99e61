using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Resp.Scripting;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the cases in which sharing a transaction would change the effects of a command.</summary>
public sealed class GroupCommandTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public GroupCommandTests()
    {
        VirtualTime time = new();
        CommandSpec slow = new("SLOW", 1, KeyAccess.None, (context, _) =>
        {
            time.AdvanceTo(time.NowMs + (long)GroupCommand.MaxEvaluationTime.TotalMilliseconds + 1);
            context.Reply.Ok();
        });
        CommandTable table = CommandTable.Standard.With([GroupCommand.Define(time), slow with { IsGroupable = true }]);
        _rig.Host = _rig.Host with { Commands = () => table };
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SET a 1; SET b 1", "*2", 1)]
    [InlineData("SET a 1; SLOW; SET b 1", "-LIMIT", 0)]
    [InlineData("SETRANGE a 30000 x; SETRANGE a 60000 x; GET a; SSCAN b 0", "-ALONE 2 3\r", 0)]
    [InlineData("SET a 1; SET b 1; DEL b", "-ALONE 2\r", 0)]
    public void A_group_that_is_slow_or_large_or_would_lose_events_changes_nothing(string commands, string reply, int keys)
    {
        string[] arguments = [.. Encode(commands).SelectMany(static command => (string[])["default", Encoding.Latin1.GetString(command)])];
        Assert.StartsWith(reply, _rig.Run([GroupCommand.Name, .. arguments]), StringComparison.Ordinal);
        Assert.Equal($":{keys}\r\n", _rig.Run("EXISTS", "a"));
    }

    [Theory]
    [InlineData("LPOP list; GET a; SET list 1 NX; LPOP list", nameof(LimitExemption.Consumption))]
    [InlineData("LPOP list; SET a 1", nameof(LimitExemption.None))]
    [InlineData("SET a 1; LPOP list", nameof(LimitExemption.None))]
    [InlineData("DEL missing; SET a 1", nameof(LimitExemption.None))]
    public void A_producer_cannot_use_the_reserved_memory_of_a_consumer(string commands, string expected)
    {
        _rig.Run("RPUSH", "list", "x", "y");
        LimitExemption? exemption = null;
        _rig.Run(context =>
        {
            foreach (byte[] command in Encode(commands))
                context.CallUnrelated(context.Keyspace, command, context.Reply);
            exemption = context.Exemption;
        });
        Assert.Equal(expected, $"{exemption}");
    }

    private static IEnumerable<byte[]> Encode(string commands) =>
        commands.Split("; ").Select(static command => CommandRig.Encode(command.Split(' ')));
}
