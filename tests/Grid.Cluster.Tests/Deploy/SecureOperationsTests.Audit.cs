using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Resp;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <content>The record of destructive operations.</content>
public sealed partial class SecureOperationsTests
{
    [Theory]
    [InlineData("SELECT 1;FLUSHDB", "FLUSHDB on keyspace 'db1'")]
    [InlineData("FLUSHALL ASYNC", "FLUSHALL")]
    [InlineData("SWAPDB 2 3", "SWAPDB 2 3")]
    [InlineData("MULTI;SELECT 4;FLUSHDB;SET a 1;EXEC", "FLUSHDB on keyspace 'db4'")]
    [InlineData("EVAL \"return redis.call('flushdb')\" 0", "FLUSHDB on keyspace 'default' in a script")]
    [InlineData("MULTI;EVAL \"return redis.call('swapdb', 5, 6)\" 0;EXEC", "SWAPDB 5 6 in a script")]
    [InlineData("FUNCTION FLUSH", "FUNCTION FLUSH")]
    [InlineData("SCRIPT FLUSH", "SCRIPT FLUSH")]
    public async Task A_destructive_Redis_command_is_recorded_with_its_user(string commands, string operation)
    {
        using RespClient client = await ConnectRespAsync();
        Assert.Matches("^((OK|QUEUED)[; ]?)+$", await client.CallAsync([$"AUTH admin {Secure.AdminPassword}", .. commands.Split(';')]));
        await UntilAuditedAsync("admin", $"run {operation}");
    }

    [Fact]
    public async Task A_clear_is_recorded_unless_it_is_denied()
    {
        await Secure.AddUserAsync("cleaner", Password, "scratch=data");
        using IHost client = await StartClientAsync("cleaner");
        IGrid grid = client.Services.GetRequiredService<IGrid>();

        await Assert.ThrowsAnyAsync<GridException>(async () => await grid.GetKeyspace("guarded").ClearAsync(cancellationToken: Token));
        await grid.GetKeyspace("scratch").ClearAsync(cancellationToken: Token);

        await UntilAuditedAsync("cleaner", "clear keyspace 'scratch'");
        Assert.DoesNotContain("requested to clear keyspace 'guarded'", Secure.Logs, StringComparison.Ordinal);
        await client.StopAsync(Token);
    }

    private Task UntilAuditedAsync(string user, string operation) => Until.AnswersAsync($"'{operation}' is recorded", async () =>
    {
        EventPage page = await Secure.Admin.Operator.GetEventsAsync(new EventQuery { Kinds = [EventKind.Audit] });
        string request = $"requested to {operation}";
        return Secure.Logs.Contains(request, StringComparison.Ordinal) && page.Events.Any(audit =>
            audit.Text.StartsWith($"user '{user}' ", StringComparison.Ordinal) && audit.Text.Contains(request, StringComparison.Ordinal));
    });
}
