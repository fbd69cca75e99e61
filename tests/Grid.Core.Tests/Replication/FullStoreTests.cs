using System.Net.Sockets;
using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that consumers can empty a store that has reached a limit, and that they cannot grow it without bounds.</summary>
public sealed class FullStoreTests
{
    private const int LimitBytes = 1 << 20;
    private const string LongName = "a-name-that-takes-more-memory-than-the-one-before";

    private static readonly CommandTable Commands = CommandTable.Standard.With([new CommandSpec("RUN", -2, KeyAccess.None, RunEach)]);

    public enum Limit
    {
        Memory,
        LoweredMemory,
        Bytes,
        LoweredBytes,
        Entries,
    }

    public static TheoryData<Limit> Limits => [.. Enum.GetValues<Limit>()];

    [Theory]
    [MemberData(nameof(Limits))]
    public void Consumers_work_and_producers_are_rejected(Limit limit)
    {
        PrimaryRig rig = Fill(limit);
        string[] consumers =
        [
            "XGROUP CREATE stream group 0",
            "XGROUP CREATE new-stream group 0 MKSTREAM",
            "XGROUP CREATECONSUMER stream group idle",
            "XREADGROUP GROUP group first COUNT 10 STREAMS stream >",
            $"XAUTOCLAIM stream group {LongName} 0 0 COUNT 5",
            $"XCLAIM stream group {LongName}-2 0 7-1",
            "XACK stream group 1-1",
            "LMOVE list working LEFT RIGHT",
            "SMOVE set other-set a",
            $"RENAME lock {LongName}",
            $"PEXPIRE {LongName} 10000",
            "LPOP list; SET job-lock token; HSET job state active",
            "SET result done; XACK stream group 2-1",
            "DEL missing; SET marker 1",
        ];
        foreach (string call in consumers)
            Assert.True(Run(rig, call) is { Status: OperationStatus.Ok, Value: [not '-', ..] }, call);
        string[] producers = ["SET new v", "RPUSH new v; EXPIRE new 10", "SET new v; LPOP missing", "INCR new; DEL marker; SADD new2 a b"];
        foreach (string call in producers)
            Assert.True(Run(rig, call).Status == OperationStatus.Overloaded, call);
    }

    [Theory]
    [InlineData(Limit.Memory)]
    [InlineData(Limit.LoweredMemory)]
    [InlineData(Limit.Bytes)]
    [InlineData(Limit.LoweredBytes)]
    public void The_excess_is_bounded_and_lower_levels_leave_capacity_for_claims(Limit limit)
    {
        PrimaryRig rig = Fill(limit);
        long before = rig.Copy.Store.Find("ks")!.EntryBytes;
        Run(rig, "XGROUP CREATE stream group 0");
        Run(rig, "XREADGROUP GROUP group first COUNT 10 STREAMS stream >");
        RunUntilRejected(rig, static i => $"DEL missing; SET added-{i} {new string('v', 500)}");
        RunUntilRejected(rig, static i => $"XGROUP CREATECONSUMER stream group {i}-{new string('c', 200)}");

        Assert.Equal(OperationStatus.Ok, Run(rig, $"XAUTOCLAIM stream group {LongName} 0 0").Status);
        RunUntilRejected(rig, static i => $"LMOVE list list LEFT RIGHT; SET result-{i} {new string('v', 500)}");
        Assert.InRange(rig.Copy.Store.Find("ks")!.EntryBytes - before, 1, LimitBytes / 5);
        Assert.Equal(":1\r\n", Run(rig, "XACK stream group 1-1").Value);
    }

    [Fact]
    public async Task Every_write_that_a_real_server_allows_when_it_is_full_is_exempt()
    {
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        List<string> stricter = [], moreLenient = [];
        foreach (CommandSpec command in CommandTable.Standard.All)
        {
            // The flags of XGROUP are those of its subcommands.
            string name = command.Name == "XGROUP" ? "XGROUP|CREATE" : command.Name;
            if (server.Send("COMMAND", "INFO", name).Items![0].Items is not [_, _, { } flags, ..] || !flags.Texts.Contains("write"))
                continue;
            bool isExempt = command.Exemption != LimitExemption.None;
            if (isExempt == flags.Texts.Contains("denyoom"))
                (isExempt ? moreLenient : stricter).Add(command.Name);
        }

        Assert.Empty(stricter);

        // Newer servers allow XSETID too.
        Assert.Equal(["BLMOVE", "BRPOPLPUSH", "LMOVE", "RPOPLPUSH", "XGROUP"], moreLenient.Except(["XSETID"]).Order(StringComparer.Ordinal));
    }

    /// <summary>Runs each argument as a command, as a script, batch or procedure does, and returns the last reply.</summary>
    private static void RunEach(CommandContext context, CommandArguments arguments)
    {
        for (int i = 1; i < arguments.Count; i++)
        {
            context.Reply.Buffer.Truncate(0);
            context.Call(context.Keyspace, CommandRig.Encode(Encoding.Latin1.GetString(arguments[i]).Split(' ')), context.Reply);
        }
    }

    private static PrimaryRig Fill(Limit limit)
    {
        PrimaryOptions options = new() { Replicas = 0, BacklogBytesMax = 64 << 10 };
        PrimaryRig rig = new(options);
        rig.Core.CommandHost = new CommandHost { Commands = static () => Commands };
        Run(rig, "RPUSH list a b c; SADD set a b; SET lock token");
        int usedBytes = limit is Limit.LoweredMemory or Limit.LoweredBytes ? 2 * LimitBytes : LimitBytes;
        for (int i = 1; i == 1 || rig.Copy.Store.Find("ks")!.EntryBytes < usedBytes; i++)
            Run(rig, $"XADD stream {i}-1 field {new string('v', 900)}");
        rig.Wait(50);
        if (limit is Limit.Memory or Limit.LoweredMemory)
        {
            rig.Copy.Store.Memory.BytesMax = limit == Limit.Memory ? rig.Copy.Store.Memory.UsedBytes : LimitBytes;
            return rig;
        }

        KeyspaceBounds bounds = limit == Limit.Entries ? new() { EntriesMax = 4 } : new() { BytesMax = LimitBytes };
        rig.Core.Reconfigure(options with { Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = bounds } }, rig.Now);
        return rig;
    }

    private static void RunUntilRejected(PrimaryRig rig, Func<int, string> call)
    {
        for (int i = 0; Run(rig, call(i)).Status == OperationStatus.Ok; i++)
            Assert.True(i < 2000, $"{call(i)} is never rejected.");
    }

    private static Result Run(PrimaryRig rig, string call) => rig.Do(PrimaryCommandTests.Write(["RUN", .. call.Split("; ")])).Done.Only;
}
