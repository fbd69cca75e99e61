using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Tests.Resp;
using Xunit;

namespace Grid.Tests.Routing;

/// <summary>Tests the commands that list keys while a conversion moves those keys between shards.</summary>
public sealed class ConversionScanTests : IDisposable
{
    /// <summary>Ten queues, so that keys move in both directions between all shards.</summary>
    private static readonly string[] Keys = [.. Enumerable.Range(0, 100).Select(static i => $"bull:q{i % 10}:{i}").Order()];

    private readonly ConversionRig _cluster = new();
    private readonly RespRig _port = new();
    private readonly RespRig.Client _client;

    public ConversionScanTests()
    {
        _client = _port.Connect();
        Array.ForEach(Keys, key => _cluster.Run("SET", key, "value"));
    }

    public void Dispose()
    {
        _port.Dispose();
        _cluster.Dispose();
    }

    [Theory]
    [InlineData("KEYS *", 1)]
    [InlineData("KEYS *", 3)]
    [InlineData("SCAN 0 COUNT 1000", 1)]
    [InlineData("SCAN 0 COUNT 1000", 3)]
    public async Task A_command_returns_each_key_once_if_keys_move_between_its_pages(string command, int pagesBefore)
    {
        _client.Send(command);
        ServePages(pagesBefore);
        await ConvertAsync();
        Reply reply = ReadReply();
        Assert.Equal(Keys, (command == "KEYS *" ? reply : reply.Items![1]).Texts.Order());
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public async Task A_cursor_from_before_a_conversion_misses_no_key(bool isInScript, bool hasRuleAtFirst)
    {
        if (hasRuleAtFirst)
            await ConvertAsync();
        SortedSet<string> found = [];
        string cursor = "0";
        while (found.Count < Keys.Length / 2)
            cursor = Scan(cursor, isInScript, found);
        await ConvertAsync();
        for (int calls = 0; cursor != "0" && calls < Keys.Length; calls++)
            cursor = Scan(cursor, isInScript, found);
        Assert.Equal("0", cursor);
        Assert.Equal(Keys, found);
    }

    [Fact]
    public async Task The_port_and_scripts_continue_each_other_after_a_conversion()
    {
        await ConvertAsync();
        List<string> found = [];
        string cursor = Scan("0", isInScript: false, found);
        for (int calls = 0; cursor != "0" && calls < Keys.Length; calls++)
            cursor = Scan(cursor, isInScript: calls % 2 == 0, found);
        Assert.Equal(Keys, found.Order());
    }

    /// <summary>Adds the rule for BullMQ, or removes it.</summary>
    private async Task ConvertAsync()
    {
        string[] rule = [PrefixRules.BullMq];
        bool hasRule = _cluster.Routing.HasRules;
        Assert.NotNull(await _cluster.Requests.ChangeAsync(ConversionRig.Keyspace, hasRule ? [] : rule, hasRule ? rule : [], "silo"));
        Assert.True(await _cluster.TryRunAsync());
    }

    /// <returns>The next cursor.</returns>
    private string Scan(string cursor, bool isInScript, ICollection<string> found)
    {
        if (!isInScript)
            _client.Send($"SCAN {cursor}");
        Reply[] page = (isInScript ? Reply.Parse(_cluster.Run("GRID.DB.SCAN", cursor)) : ReadReply()).Items!;
        foreach (string? key in page[1].Texts)
            found.Add(key!);
        return page[0].Text!;
    }

    private Reply ReadReply()
    {
        ServePages(int.MaxValue);
        return Reply.Parse(_client.ReadRaw());
    }

    /// <summary>Runs the port's calls on the shards of the cluster that converts.</summary>
    private void ServePages(int count)
    {
        for (; count > 0 && _port.Calls is [var call, ..]; count--)
        {
            Ticket page = _cluster.Send(call.Shard, new Op(OperationKind.ReadCommand, "{}") { Encoded = _port.OldestSent });
            _port.Run(_port.InFlight[0], Encoding.Latin1.GetString(page.Done.Only.Bytes));
        }
    }
}
