using System.Collections.ObjectModel;
using System.Net;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests that a grain reads the state that it wrote. The grid is strict, so a false report fails too.</summary>
public sealed class GrainStateValueTests : IAsyncDisposable
{
    private readonly ObservedGrid _host = new(isStrict: true, StateStore.AddTo);

    private static Customer Changed =>
        new() { Credits = 0, IsActive = false, Note = null, Roles = ["guest"], Limit = new(5), Fee = default };

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public async Task An_initializer_changes_no_written_value()
    {
        Customer read = await AgainAsync(Changed);
        Assert.Equal((0, false, null, new Money(5), default), (read.Credits, read.IsActive, read.Note, read.Limit, read.Fee));
        Assert.Equal(["guest"], read.Roles);
        Assert.Equal(100, Customer.DefaultLimit.Amount);
    }

    [Fact]
    public void Earlier_releases_and_this_one_read_each_other_s_states()
    {
        StateStore store = new(_host);
        Customer written = Changed;
        written.Credits = 7;
        written.Limit = Customer.DefaultLimit;
        written.Tags = ["new"];
        Customer old = store.Original.Deserialize<Customer>(store.Serializer.Serialize(written))!;
        Assert.Equal((7, null, default, "new"), (old.Credits, old.Address, old.Friend, old.Tags.Single()));

        // Orleans' serializer omits false, so that the initializer applies.
        Customer next = store.Serializer.Deserialize<Customer>(store.Original.Serialize(new Customer { Credits = 7, IsActive = false }))!;
        Assert.Equal((7, true, "member"), (next.Credits, next.IsActive, next.Roles.Single()));
    }

    [Fact]
    public async Task A_collection_that_cannot_be_replaced_is_refilled_and_keeps_its_handlers()
    {
        Wired written = new();
        written.Steps[0] = "second";
        written.Observed[0] = "second";
        Wired read = await AgainAsync(written);
        Assert.Equal(["second", "second"], [.. read.Steps, .. read.Observed]);
        int changes = read.Changes;
        read.Observed.Add("third");
        Assert.Equal(changes + 1, read.Changes);
    }

    [Fact]
    public async Task A_view_that_a_constructor_creates_shows_the_restored_elements() =>
        Assert.Equal(["tea"], (await AgainAsync(new Viewed { Items = { "tea" } })).View);

    [Fact]
    public async Task A_setter_is_not_given_a_default_that_it_rejects() => Assert.Null((await AgainAsync(new Validating())).Name);

    [Fact]
    public async Task A_loss_that_remains_is_refused()
    {
        await RefusedAsync(new Plain.Transfer().Settle(true), "Transfer.IsSettled");
        await RefusedAsync(new Connected { Address = null }, "the default value of Connected.Address");
        await RefusedAsync(new Dictionary<string, object> { ["count"] = 1 }, "declared as object");
        await RefusedAsync(new Dictionary<Money, int> { [new(1)] = 1 }, "cannot be read back");

        async Task RefusedAsync<T>(T state, string reason) => Assert.Contains(
            reason, (await Assert.ThrowsAsync<GridSerializationException>(() => AgainAsync(state))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_application_s_own_settings_win_even_if_they_equal_the_defaults_of_Orleans()
    {
        await using ObservedGrid host = new(isStrict: false, static services =>
        {
            StateStore.AddTo(services);
            services.Configure<OrleansJsonSerializerOptions>(static options =>
            {
                options.JsonSerializerSettings.DefaultValueHandling = DefaultValueHandling.Ignore;
                options.JsonSerializerSettings.NullValueHandling = NullValueHandling.Ignore;
            });
        });
        StateStore store = new(host);
        Assert.Equal(store.Original.Serialize(Changed).ToString(), store.Serializer.Serialize(Changed).ToString());
        Assert.Contains("Customer.Credits", Assert.Single(host.Warnings), StringComparison.Ordinal);
    }

    private async Task<T> AgainAsync<T>(T state)
    {
        StateStore store = new(_host);
        await store.WriteAsync("state", state);
        return await store.ReadAsync<T>("state");
    }

    private sealed record Money(int Amount);

    private readonly record struct Fee(decimal Amount);

    private sealed class Customer
    {
        public static readonly Money DefaultLimit = new(100);

        public int Credits { get; set; } = 100;

        public bool IsActive { get; set; } = true;

        public string? Note { get; set; } = "none";

        public List<string> Roles { get; set; } = ["member"];

        public IReadOnlyList<string> Tags { get; set; } = [];

        public Money Limit { get; set; } = DefaultLimit;

        public Fee Fee { get; set; } = new(1);

        public IPAddress? Address { get; set; }

        public GrainId Friend { get; set; }
    }

    private sealed class Wired
    {
        public Wired() => Observed.CollectionChanged += (_, _) => Changes++;

        public List<string> Steps { get; } = ["first"];

        public IReadOnlyList<string> View => Steps;

        public ObservableCollection<string> Observed { get; set; } = ["first"];

        [JsonIgnore]
        public int Changes { get; private set; }
    }

    private sealed class Viewed
    {
        public Viewed() => View = Items.AsReadOnly();

        public List<string> Items { get; set; } = [];

        public IReadOnlyList<string> View { get; }
    }

    private sealed class Validating
    {
        public string? Name { get; set => field = value ?? throw new ArgumentNullException(nameof(value)); }
    }

    private sealed class Connected
    {
        public IPAddress? Address { get; set; } = IPAddress.Loopback;
    }
}
