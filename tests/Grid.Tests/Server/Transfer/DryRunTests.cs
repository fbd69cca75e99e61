using Grid.Core.Tests.Formats.Rdb;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

public sealed class DryRunTests
{
    [Fact]
    public async Task A_dry_run_counts_a_log_like_an_import()
    {
        // With a limit of one byte, every command reads the results of the earlier ones back from the target.
        ImportSettings settings = new() { Keyspaces = new Dictionary<int, string>(), BytesOutstandingMax = 1 };
        byte[] log = ImportRunTests.Log("SET gone 1", "FLUSHDB", "SET a 1", "INCR a", "RENAME a b", "APPEND b 0", "SET c 1", "RPUSH l a b", "LPOP l", "DEL c");
        using DryRunTarget nowhere = new();

        ImportReport real = await ImportAsync(new MemoryTarget(), settings, isLog: true, log);
        ImportReport dry = await ImportAsync(nowhere, settings, isLog: true, log);

        Assert.Equal((2, real.Commands, real.Bytes), (dry.Written, dry.Commands, dry.Bytes));
        Assert.Equal("20"u8.ToArray(), (await nowhere.GetAsync("default", "b"u8, TestContext.Current.CancellationToken)).Value);
    }

    [Fact]
    public async Task The_skipped_keys_of_a_dump_are_listed_with_their_reasons()
    {
        byte[] dump = new RdbBytes()
            .Entry("kept", "1")
            .Entry("", "1")
            .Key(36, "a\tlimiter").Length(1)
            .Raw(0xFC).Raw(BitConverter.GetBytes(1000L)).Entry("old", "1")
            .End();

        Assert.Equal(["default\tempty-key\t", "default\tgcra\ta\\tlimiter", "default\texpired\told"], await ListSkippedAsync(isLog: false, dump));
    }

    [Fact]
    public async Task The_skipped_keys_of_a_log_are_listed_with_their_keyspaces()
    {
        byte[] log = ImportRunTests.Log("SELECT 2", "ARSET visitors 0 a", "SET old 1 PXAT 1000", "SET kept 1");

        Assert.Equal(["db2\tcommand:arset\tvisitors", "db2\texpired\told"], await ListSkippedAsync(isLog: true, log));
    }

    private static async Task<string[]> ListSkippedAsync(bool isLog, byte[] file)
    {
        using StringWriter output = new();
        using DryRunTarget nowhere = new();
        await ImportAsync(nowhere, new ImportSettings { Keyspaces = new Dictionary<int, string>(), Skipped = new SkippedKeys(output) }, isLog, file);
        return output.ToString().Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries);
    }

    private static async Task<ImportReport> ImportAsync(IImportTarget target, ImportSettings settings, bool isLog, byte[] file)
    {
        using ImportRun run = new(target, settings, TimeProvider.System);
        ImportSource source = new("test", [new ImportPart("file", file.Length, 0, () => new MemoryStream(file))], isLog, 0);
        await run.RunAsync(source, static _ => { }, TestContext.Current.CancellationToken);
        return run.Report;
    }
}
