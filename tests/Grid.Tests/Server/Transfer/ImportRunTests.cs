using System.Text;
using Grid.Client;
using Grid.Core.Tests.Formats.Rdb;
using Grid.Formats.Rdb;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

public sealed class ImportRunTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_key_or_value_that_is_too_long_is_named_and_the_rest_imported()
    {
        byte[] dump = new RdbBytes()
            .Entry("a", "1")
            .Raw(0).String(new string('k', GridLimits.KeyBytesMax + 1)).String("v")
            .Key(0, "big").String(new byte[GridLimits.ValueBytesMax + 1])
            .Entry("z", "26").End();
        MemoryTarget target = new();
        ImportReport report = await ImportAsync(target, isLog: false, dump);
        Assert.Equal(["default/a=1", "default/z=26"], target.Lines);
        Assert.Equal((2, 2), (report.Written, report.TooLong));
        Assert.Equal([$"{new string('k', 64)}... (a key of 65,537 bytes)", "big (a value of 67,108,865 bytes)"], report.TooLongNamed);
    }

    [Fact]
    public async Task Bytes_behind_the_end_are_ignored_as_servers_do()
    {
        byte[] dump = [.. new RdbBytes().Entry("a", "1").End(), .. "1c886cdc80ae71c8b17750ca6491bdcebeeecc5a"u8];
        MemoryTarget target = new();
        await ImportAsync(target, isLog: false, dump);
        Assert.Equal(["default/a=1"], target.Lines);
    }

    [Fact]
    public async Task An_unknown_type_ends_the_import_with_its_name_after_what_came_before()
    {
        MemoryTarget target = new();
        RdbFormatException e = await Assert.ThrowsAsync<RdbFormatException>(() => ImportAsync(target, isLog: false, new RdbBytes().Entry("a", "1").Key(77, "k").End()));
        Assert.Contains("at byte 14: type or opcode 77 is not known", e.Message, StringComparison.Ordinal);
        Assert.Equal(["default/a=1"], target.Lines);
    }

    [Fact]
    public async Task Commands_before_a_corruption_are_applied_like_entries_before_it()
    {
        MemoryTarget target = new();
        byte[] dump = new RdbBytes("VALKEY081").Entry("a", "1").Raw(242).Raw(Log("SET a 2")).Entry("b", "1").Key(77, "k").End();
        await Assert.ThrowsAsync<RdbFormatException>(() => ImportAsync(target, isLog: false, dump));
        Assert.Equal(["default/a=2", "default/b=1"], target.Lines);
    }

    [Fact]
    public async Task A_log_changes_only_what_it_wrote_itself()
    {
        MemoryTarget target = new() { Refused = 30 };
        target.Put("default/counter", "100");
        target.Put("default/other", "stays");
        target.Put("db1/mine", "stays");
        byte[] basis = new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").String("1").Entry("base", "1").Raw(0xFE, 1).Entry("theirs", "1").End();
        byte[] commands = Log("SELECT 0", "INCR counter", "INCRBY base 41", "SELECT 1", "SET gone x", "FLUSHDB", "SET after 1", "SELECT 0", "DEL other", "JSON.SET document $ 1", "ARSET array 0 a", "APPEND new text");
        ImportReport report = await ImportAsync(target, isLog: true, basis, commands);
        Assert.Equal(["db1/after=1", "db1/mine=stays", "default/base=42", "default/counter=1", "default/new=text", "default/other=stays"], target.Lines);
        Assert.Equal([KeyValuePair.Create("json.set", 1L)], report.SkippedCommands);
        Assert.Equal([KeyValuePair.Create("arset", 1L)], report.UnappliedCommands);
        Assert.Equal(4, report.Written);

        // A second import must not apply increments twice.
        await ImportAsync(target, isLog: true, basis, commands);
        Assert.Contains("default/counter=1", target.Lines);
    }

    [Fact]
    public async Task Expired_entries_are_kept_until_the_log_ends_because_it_may_extend_them()
    {
        const string Later = "4102444800000";
        byte[] basis = new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").String("1")
            .Raw(0xFC, 0xE8, 3, 0, 0, 0, 0, 0, 0).Entry("session", "1")
            .Raw(0xFC, 0xE8, 3, 0, 0, 0, 0, 0, 0).Entry("old", "2").End();
        byte[] commands = Log("SET a 1 PXAT 1000", "SET b 2 PXAT 1000", "SET c 3 PXAT 1000", $"PEXPIREAT session {Later}", "APPEND a 0", "PERSIST a", $"PEXPIREAT b {Later}", "DEL c");
        foreach (long bytesMax in new[] { 1L, 64L << 20 })
        {
            MemoryTarget target = new() { Refused = 10 };
            ImportReport report = await ImportAsync(target, isLog: true, new ImportSettings { Keyspaces = new Dictionary<int, string>(), BytesOutstandingMax = bytesMax }, basis, commands);
            Assert.Equal(["default/a=10", $"default/b=2 until {Later}", $"default/session=1 until {Later}"], target.Lines);
            Assert.Equal((3, 1), (report.Written, report.Expired));
        }
    }

    [Fact]
    public async Task An_oversized_value_leaves_no_part_behind_when_the_log_changes_it()
    {
        byte[] basis = new RdbBytes("REDIS0010").Raw(0xFA).String("aof-base").String("1").Key(0, "big").String(new byte[GridLimits.ValueBytesMax + 1]).End();
        byte[] commands = Log("APPEND big tail", $"SETRANGE grown {GridLimits.ValueBytesMax - 1} xy", "APPEND grown tail", "SET again x", $"SETRANGE again {GridLimits.ValueBytesMax - 1} xy", "SET again y", "APPEND again z");
        MemoryTarget target = new();
        ImportReport report = await ImportAsync(target, isLog: true, basis, commands);
        Assert.Equal(["default/again=yz"], target.Lines);
        Assert.Equal(3, report.TooLong);
    }

    [Fact]
    public async Task Changes_are_written_in_rounds_and_read_back()
    {
        MemoryTarget target = new() { Refused = 10 };
        List<string> commands = [];
        for (int i = 0; i < 3000; i++)
            commands.Add(i % 3 == 0 ? $"APPEND key{i % 100} {i}" : i % 3 == 1 ? $"INCR n{i % 50}" : $"RENAME key{i % 100} key{(i + 7) % 100}");
        MemoryTarget whole = new();
        await ImportAsync(whole, isLog: true, Log([.. commands]));
        await ImportAsync(target, isLog: true, new ImportSettings { Keyspaces = new Dictionary<int, string>(), BytesOutstandingMax = 500 }, Log([.. commands]));
        Assert.Equal(whole.Lines, target.Lines);
    }

    [Fact]
    public async Task Commands_that_a_server_accepted_while_it_wrote_the_file_are_applied_in_order()
    {
        byte[] dump = new RdbBytes("VALKEY081")
            .Entry("a", "1").Raw(242).Raw(Log("SET a 2")).Raw(0xFE, 1).Entry("n", "5").Raw(242).Raw(Log("INCR n")).Entry("a", "first").Raw(242).Raw(Log("DEL a")).End();
        MemoryTarget target = new();
        await ImportAsync(target, isLog: false, dump);
        Assert.Equal(["db1/n=6", "default/a=2"], target.Lines);
    }

    [Fact]
    public async Task Commands_among_the_entries_count_from_what_the_file_has_also_when_it_is_imported_again()
    {
        byte[] dump = new RdbBytes("VALKEY081")
            .Entry("a", "1").Raw(242).Raw(Log("INCR a")).Raw(242).Raw(Log("INCR visits")).Raw(242).Raw(Log("APPEND text new")).Raw(242).Raw(Log("DEL other")).End();
        MemoryTarget target = new();
        target.Put("default/other", "stays");
        target.Put("default/visits", "100");
        for (int time = 0; time < 2; time++)
        {
            ImportReport report = await ImportAsync(target, isLog: false, dump);
            Assert.Equal(["default/a=2", "default/other=stays", "default/text=new", "default/visits=1"], target.Lines);
            Assert.Equal((3, 4), (report.Written, report.Commands));
        }
    }

    [Fact]
    public async Task Data_that_a_KeyDB_server_merged_from_another_is_named_and_leaves_the_existing_string()
    {
        MemoryTarget target = new();
        ImportReport report = await ImportAsync(target, isLog: true, Log("SET a 1", "KEYDB.MVCCRESTORE a 1 0 payload", "SET b 1", "ZUNIONSTORE b 1 z"));
        Assert.Equal(["default/a=1"], target.Lines);
        Assert.Equal([KeyValuePair.Create("keydb.mvccrestore", 1L)], report.UnappliedCommands);
    }

    [Fact]
    public async Task Keys_that_no_grid_has_are_removed_without_asking_it()
    {
        MemoryTarget target = new();
        byte[] dump = new RdbBytes("VALKEY081").Entry("a", "1").Raw(242).Raw(Log("DEL ")).Raw(242).Raw(Log($"DEL {new string('k', GridLimits.KeyBytesMax + 1)} a")).Entry("b", "2").End();
        await ImportAsync(target, isLog: false, dump);
        Assert.Equal(["default/b=2"], target.Lines);
    }

    [Fact]
    public async Task Exchanged_databases_end_the_import_with_a_sentence()
    {
        MemoryTarget target = new();
        NotSupportedException e = await Assert.ThrowsAsync<NotSupportedException>(() => ImportAsync(target, isLog: true, Log("SET a 1", "SWAPDB 0 1", "SET b 1")));
        Assert.Contains("SWAPDB", e.Message, StringComparison.Ordinal);
        Assert.Equal(["default/a=1"], target.Lines);
    }

    public static byte[] Log(params string[] commands) => Encoding.Latin1.GetBytes(string.Concat(commands.Select(command =>
    {
        string[] words = command.Split(' ');
        return $"*{words.Length}\r\n{string.Concat(words.Select(word => $"${word.Length}\r\n{word}\r\n"))}";
    })));

    internal static Task<ImportReport> ImportAsync(MemoryTarget target, bool isLog, params byte[][] files) =>
        ImportAsync(target, isLog, new ImportSettings { Keyspaces = new Dictionary<int, string>() }, files);

    internal static async Task<ImportReport> ImportAsync(MemoryTarget target, bool isLog, ImportSettings settings, params byte[][] files)
    {
        using ImportRun run = new(target, settings, TimeProvider.System);
        ImportPart[] parts = [.. files.Select((bytes, i) => new ImportPart($"file {i}", bytes.Length, 0, () => new MemoryStream(bytes)))];
        await run.RunAsync(new ImportSource("test", parts, isLog, 0), static _ => { }, Cancellation);
        return run.Report;
    }
}
