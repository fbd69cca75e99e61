using Grid.Server;
using Grid.Server.Commands.Transfer;
using Xunit;

namespace Grid.Tests.Commands.Backups;

/// <summary>A backup without a consistent cut would miss an entry that moves from a shard that is read later to one that was read.</summary>
public sealed class RelocationGuardTests
{
    private readonly RelocationGuard _guard;
    private (long Conversions, string? Keyspace) _state = (3, null);

    public RelocationGuardTests() => _guard = new RelocationGuard(() => Task.FromResult(_state));

    [Fact]
    public async Task A_conversion_in_progress_is_named()
    {
        _state = (4, "jobs");
        CommandException failure = await Assert.ThrowsAsync<CommandException>(_guard.BeginAsync);
        Assert.Contains("'jobs'", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_a_conversion_since_the_start_fails_the_confirmation()
    {
        await _guard.BeginAsync();
        await _guard.ConfirmAsync();
        _state = (4, null);
        await Assert.ThrowsAsync<CommandException>(_guard.ConfirmAsync);
    }
}
