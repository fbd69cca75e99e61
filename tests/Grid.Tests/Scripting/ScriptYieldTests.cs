using Grid.Commands;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Resp.Scripting;
using Grid.Silo;
using Grid.Tests.Engine;
using Grid.Tests.Replication.Rigs;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Tests that a primary runs a script again after it has had to leave its thread.</summary>
public sealed class ScriptYieldTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_script_that_yields_takes_effect_once_and_in_order(int yieldAtCheck)
    {
        const string Script = "redis.call('append', 'k', 'b') pcall(function() for i = 1, 1e5 do end end) return redis.call('append', 'k', 'c')";
        CommandTable table = CommandTable.Standard.With(new ScriptCommands(NullLogger.Instance, TimeProvider.System, static () => new GridOptions()).Commands);
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        int checks = 0;
        rig.Core.CommandHost = CommandHost.Default with { Commands = () => table, MustYield = () => ++checks == yieldAtCheck };

        Ticket batch = rig.Do(Command("APPEND", "k", "a"), Command("EVAL", Script, "1", "k"), Command("APPEND", "k", "d"));
        Ticket next = rig.Do(Command("GET", "k"));
        Assert.True(batch.IsWaiting && next.IsWaiting);

        rig.Wait(50);
        Assert.Equal([":1\r\n", ":3\r\n", ":4\r\n", "$4\r\nabcd\r\n"], batch.Done.Results.Append(next.Done.Only).Select(static result => result.Value));
    }

    private static Op Command(params string[] arguments) => new(OperationKind.WriteCommand, "k") { Encoded = CommandRig.Encode(arguments) };
}
