using Grid.Client.Contracts.Operator;
using Grid.Server.Commands.Operations;
using Grid.Server.Commands.Status;
using Grid.Silo.Operators;
using Spectre.Console;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Tests how the transactions in doubt and the conflicts are merged and shown to operators.</summary>
public sealed class TransactionReportTests
{
    private static readonly ReportedKey Open = ReportedKey.Of("open", "[red]a\u001b[2J"u8), Secret = ReportedKey.Of("secret", [0xff, (byte)'b']);

    private static readonly TransactionReport Report = TransactionCensus.Merge(
    [
        new() { InDoubt = [new("1:1:7", 1, false, [3], 2000, [Open]), new("2:1:1", 2, false, [3], 9000, [])], Conflicts = [new(Open, 3, 5)] },
        new() { InDoubt = [new("1:1:7", 1, false, [2], 2100, [Secret]), new("1:1:7", 1, true, [2, 3], 2050, [])], Conflicts = [new(Secret, 2, 70)] },
    ]);

    [Fact]
    public void The_parts_of_a_transaction_are_joined_and_the_worst_come_first()
    {
        Assert.Equal(
            ["2:1:1 False 3 9000 0", "1:1:7 True 2,3 2100 2"],
            Report.InDoubt.Select(static one => $"{one.Id} {one.IsCommitted} {string.Join(',', one.Shards)} {one.AgeMs} {one.Keys.Count}"));
        Assert.Equal([Secret, Open], Report.Conflicts.Select(static one => one.Key));
    }

    [Fact]
    public void Long_lists_are_cut_and_marked()
    {
        TransactionReport merged = TransactionCensus.Merge(Enumerable.Range(0, 500).Select(static i =>
            new TransactionReport { InDoubt = [new($"0:1:{i}", 0, false, [1], i, [])], Conflicts = [new(Open, i, i)] }));

        Assert.Equal((100, 499, true, 100), (merged.InDoubt.Count, merged.InDoubt[0].AgeMs, merged.HasMore, merged.Conflicts.Count));
        Assert.False(Report.HasMore);
    }

    [Fact]
    public void Keys_are_printed_as_text_and_only_for_their_readers()
    {
        string all = Print(Report), some = Print(Report.ShowingKeysOf(static keyspace => keyspace == "open"));

        Assert.Contains(@"open/[red]a\x1b[2J, secret/\xffb", all);
        Assert.Contains(@"open/[red]a\x1b[2J, secret/(needs the read permission)", some);
        Assert.DoesNotContain(@"\xffb", some);
    }

    [Fact]
    public void Accepting_a_loss_names_each_affected_transaction_once()
    {
        string text = AcceptLossCommand.DescribeTransactions([new() { Shard = 2, Transactions = Report }, new() { Shard = 3, Transactions = Report }]);

        Assert.Collection(
            text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Skip(1),
            static line => Assert.StartsWith("  2:1:1 (home 2, shards 3): no decision is known", line),
            static line => Assert.StartsWith("  1:1:7 (home 1, shards 2-3): committed", line));
        Assert.Empty(AcceptLossCommand.DescribeTransactions([new() { Shard = 2 }]));
    }

    private static string Print(TransactionReport report)
    {
        using StringWriter text = new();
        IAnsiConsole console = AnsiConsole.Create(new AnsiConsoleSettings { Ansi = AnsiSupport.No, Out = new AnsiConsoleOutput(text) });
        console.Profile.Width = 200;
        TransactionsCommand.Show(report, console);
        return text.ToString();
    }
}
