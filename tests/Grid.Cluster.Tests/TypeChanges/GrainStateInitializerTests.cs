using System.Collections.ObjectModel;
using Newtonsoft.Json;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

#pragma warning disable CA1859 // The tests need members that are declared as interfaces.

/// <summary>Tests states that Orleans' own serializer restores by filling their initial values.</summary>
public sealed class GrainStateInitializerTests : IAsyncDisposable
{
    private static readonly Comparer<Player> ByName = Comparer<Player>.Create(static (a, b) => string.CompareOrdinal(a.Name, b.Name));

    private readonly ObservedGrid _host = new(isStrict: false, StateStore.AddTo);

    private interface IWallet
    {
        string? Currency { get; }
    }

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public void A_property_that_returns_a_restored_dictionary_does_not_empty_it()
    {
        Stock written = new() { Items = { ["tea"] = 3 }, Years = { [2020] = new() { ["tea"] = 4 } } };
        Assert.All(Copies(written), static read => Assert.Equal((3, 4), (read.Items["tea"], read.Years[2020]["tea"])));
    }

    [Fact]
    public void Elements_are_added_with_the_comparer_of_the_initializer()
    {
        Player ada = new("ada");
        Player bob = new("bob");
        Board written = new() { Sorted = { bob, ada }, Set = { bob, ada }, Checked = { bob, ada }, Same = { new("ada"), new("ada") } };
        Assert.All(Copies(written), read =>
        {
            Assert.Equal([ada, bob, ada, bob, ada, bob], [.. read.Sorted, .. read.Set, .. read.Checked]);
            Assert.Equal(2, read.Same.Count);
        });
    }

    [Fact]
    public void A_comparer_stays_in_a_field_with_another_name() =>
        Assert.All(Copies(new Headers { Values = { ["A"] = 1 } }), static read => Assert.Equal(1, read.Values["a"]));

    [Fact]
    public void A_shared_initial_set_is_not_changed()
    {
        StateStore store = new(_host);
        Tagged written = new() { Tags = new(StringComparer.OrdinalIgnoreCase) { "Sale" } };
        Tagged read = store.Serializer.Deserialize<Tagged>(store.Serializer.Serialize(written))!;
        Assert.Equal(("Sale", true, "new"), (read.Tags.Single(), read.Tags.Contains("sale"), Tagged.Defaults.Single()));
    }

    [Fact]
    public void A_nested_object_keeps_the_members_that_only_a_constructor_sets() =>
        Assert.All(Copies(new Account { Main = { Balance = 5 } }), static read =>
            Assert.Equal(("EUR", 5, "USD"), (read.Main.Currency, read.Main.Balance, read.Spare.Currency)));

    [Fact]
    public void A_collection_that_is_declared_as_an_interface_keeps_its_handlers() =>
        Assert.All(Copies(new Observed { Items = { 1 } }), static read =>
        {
            int changes = read.Changes;
            read.Items.Add(2);
            Assert.Equal([1, 2], read.Items);
            Assert.Equal(changes + 1, read.Changes);
        });

    [Fact]
    public void A_list_of_the_application_without_a_default_constructor_is_read_into_the_initial_one() =>
        Assert.All(Copies(new Numbered { Numbers = new NamedList("primes", 1) { 2, 3 } }), static read => Assert.Equal([2, 3], read.Numbers));

    [Fact]
    public void A_sequence_without_a_constructor_is_read_as_earlier_releases_stored_it()
    {
        Listed written = new() { Names = ["ada", "bob"], Keys = new Dictionary<string, int> { ["tea"] = 1 }.Keys };
        Assert.All(Copies(written), static read => Assert.Equal(["ada", "bob", "tea"], [.. read.Names, .. read.Keys]));
    }

    /// <summary>Returns a state as this release and the earlier ones read it from each other.</summary>
    private T[] Copies<T>(T state)
    {
        StateStore store = new(_host);
        return
        [
            store.Original.Deserialize<T>(store.Serializer.Serialize(state))!,
            store.Serializer.Deserialize<T>(store.Original.Serialize(state))!,
            store.Serializer.Deserialize<T>(store.Serializer.Serialize(state))!,
        ];
    }

    private sealed record Player(string Name);

    private sealed class Stock
    {
        public Dictionary<string, int> Items { get; set; } = [];

        public IReadOnlyDictionary<string, int> View => Items;

        public Dictionary<int, Dictionary<string, int>> Years { get; set; } = [];

        public Dictionary<string, int>? FirstYear => Years.GetValueOrDefault(2020);
    }

    private sealed class Listed
    {
        public IReadOnlyList<string> Names { get; set; } = new List<string>();

        public ICollection<string> Keys { get; set; } = [];
    }

    private sealed class Board
    {
        public SortedSet<Player> Sorted { get; set; } = new(ByName);

        public ISet<Player> Set { get; set; } = new SortedSet<Player>(ByName);

        public SortedSet<Player> Checked { get; set => field = value ?? throw new ArgumentNullException(nameof(value)); } = new(ByName);

        public HashSet<Player> Same { get; set; } = new(ReferenceEqualityComparer.Instance);
    }

    private sealed class Headers
    {
        private Dictionary<string, int> _map = new(StringComparer.OrdinalIgnoreCase);

        public Dictionary<string, int> Values { get => _map; set => _map = value ?? throw new ArgumentNullException(nameof(value)); }
    }

    private sealed class Tagged
    {
        public static readonly HashSet<string> Defaults = new(StringComparer.OrdinalIgnoreCase) { "new" };

        public HashSet<string> Tags { get; set; } = Defaults;
    }

    private sealed class Wallet : IWallet
    {
        public Wallet()
        {
        }

        public Wallet(string currency) => Currency = currency;

        public string? Currency { get; }

        public int Balance { get; set; }
    }

    private sealed class Account
    {
        public Wallet Main { get; set; } = new("EUR");

        public IWallet Spare { get; set; } = new Wallet("USD");
    }

    private sealed class NamedList(string name, int capacity) : List<int>(capacity)
    {
        public string Name => name;
    }

    private sealed class Numbered
    {
        public IList<int> Numbers { get; set; } = [];
    }

    private sealed class Observed
    {
        public Observed()
        {
            ObservableCollection<int> items = [];
            items.CollectionChanged += (_, _) => Changes++;
            Items = items;
        }

        public IList<int> Items { get; set; }

        [JsonIgnore]
        public int Changes { get; private set; }
    }
}
