using Grid.Client;
using Grid.Silo;
using Grid.Silo.Keyspaces;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests what the administrator of a keyspace can change.</summary>
public sealed class DelegatedSettingsTests
{
    private const string Carts = "shop.carts";
    private const long MiB = 1 << 20;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly GridOptions _options = new();
    private KeyspacesState _state = new();

    private KeyspaceSettings InForce => KeyspaceRules.SettingsOf(_state, _options, Carts);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_limits_of_the_operator_stay_binding(bool areStored)
    {
        if (areStored)
            ChangeAsOperator(new() { EntriesMax = 100, BytesMax = MiB });
        else
            _options.Keyspaces[Carts] = new() { EntriesMax = 100, BytesMax = MiB };

        Assert.Null(ChangeAsTeam(new() { TimeToLive = Hour }));
        Assert.Equal((100, MiB, Hour), (InForce.EntriesMax, InForce.BytesMax, InForce.TimeToLive));
        Assert.Null(ChangeAsTeam(InForce with { EntriesMax = 10 }));
        Assert.Null(ChangeAsTeam(InForce with { EntriesMax = 100 }));
        Assert.EndsWith("the operator's limit of 100", ChangeAsTeam(new() { EntriesMax = 101 }), StringComparison.Ordinal);
        Assert.StartsWith("raise BytesMax", ChangeAsTeam(new() { BytesMax = MiB + 1 }), StringComparison.Ordinal);

        // A reset is no way around the limits.
        Assert.Null(ChangeAsTeam(null));
        Assert.Null(ChangeAsTeam(null));
        Assert.Equal((100, MiB, null), (InForce.EntriesMax, InForce.BytesMax, InForce.TimeToLive));
        Assert.Null(_state.OperatorSettings);
    }

    [Fact]
    public void A_team_raises_its_own_limit_until_the_operator_confirms_it()
    {
        Assert.Null(ChangeAsTeam(new() { EntriesMax = 10 }));
        Assert.Null(ChangeAsTeam(new() { EntriesMax = 20 }));
        long version = _state.Version;
        Assert.Null(ChangeAsTeam(new() { EntriesMax = 20 }));
        Assert.Equal(version, _state.Version);

        ChangeAsOperator(InForce);
        Assert.NotNull(ChangeAsTeam(new() { EntriesMax = 21 }));
    }

    [Fact]
    public void A_limit_that_is_configured_later_applies()
    {
        Assert.Null(ChangeAsTeam(new() { EntriesMax = 1000, LeasedCache = true }));
        _options.Keyspaces[Carts] = new() { EntriesMax = 100, BytesMax = MiB };

        KeyspaceLimits applied = Assert.Single(_options.With(KeyspaceRules.LimitsOf(_state), _options.Routing).LimitsInForce).Value;
        Assert.Equal((100, MiB, true), (applied.EntriesMax, applied.BytesMax, applied.LeasedCache));
        Assert.Equal((100, MiB), (InForce.EntriesMax, InForce.BytesMax));
    }

    [Fact]
    public void A_silo_that_drops_the_origin_of_the_settings_raises_no_limit()
    {
        ChangeAsOperator(new() { EntriesMax = 100 });
        Assert.Null(ChangeAsTeam(new() { TimeToLive = Hour }));
        _state.OperatorSettings = null;

        Assert.Null(ChangeAsTeam(null));
        Assert.Equal(100, InForce.EntriesMax);
        Assert.NotNull(ChangeAsTeam(new() { EntriesMax = 101 }));
    }

    [Fact]
    public void Only_the_operator_changes_the_routing()
    {
        Assert.NotNull(ChangeAsTeam(new() { SingleShard = true }));
        Assert.NotNull(ChangeAsTeam(new() { PrefixRules = ["cart:{}:"] }));
        Assert.Null(ChangeAsTeam(new() { SingleShard = false, PrefixRules = [] }));
    }

    private void ChangeAsOperator(KeyspaceSettings settings) => _state = KeyspaceRules.Change(_state, Carts, settings).Next!;

    /// <returns>The denied action, or null.</returns>
    private string? ChangeAsTeam(KeyspaceSettings? settings)
    {
        if (DelegatedSettings.FindDenied(_state, _options, Carts, settings) is { } denied)
            return denied;
        KeyspaceChange change = DelegatedSettings.Change(_state, _options, Carts, settings);
        Assert.Null(change.Problem);
        _state = change.Next ?? _state;
        return null;
    }
}
