using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Rolls an application forward and back for each cell of the guide's table, and compares the outcome with the cell.</summary>
public sealed class ChangeTableTests
{
    private const string Key = "value";

    private static readonly string[] Formats = ["JSON", "Orleans' binary", "`HybridCache`", "Grain state"];

    private static readonly HybridCacheEntryOptions Shared = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };

    /// <summary>An expected value of null means that the reading release has no right one.</summary>
    private static readonly Dictionary<string, Func<Deployment, Task<string>>> Changes = new()
    {
        ["Add an optional member"] = Change<Old.Optional, New.Optional>(new("a"), new("a"), new("a", "note"), new("a")),
        ["Add a parameter with another default than zero or null"] =
            Change<Old.Defaulted, New.Defaulted>(new("a"), new("a"), new("a", IsActive: false), new("a")),
        ["Add a required member"] = Change<Old.Required, New.Required>(new("a"), null, new("a") { Stock = 1 }, new("a")),
        ["Remove a property"] = Change<Old.Removed, New.Removed>(new("a") { Stock = 1 }, new("a"), new("a"), null),
        ["Remove a record's parameter"] = Change<Old.Shortened, New.Shortened>(new("Ada", "Leeds"), new("Leeds"), new("York"), null),
        ["Reorder a record's parameters"] =
            Change<Old.Reordered, New.Reordered>(new("a", "b"), new("b", "a"), new("b", "a"), new("a", "b")),
        ["Rename a parameter that has no default and isn't nullable"] = Change<Old.Renamed, New.Renamed>(new(5), new(5), new(6), new(6)),
        ["Rename any other member"] = Change<Old.Undeclared, New.Undeclared>(
            new() { Price = 5 }, new() { UnitPrice = 5 }, new() { UnitPrice = 6 }, new() { Price = 6 }),
        ["Make a setter private"] =
            Change<Old.Encapsulated, New.Encapsulated>(new() { Price = 5 }, New.Encapsulated.Of(5), new(), new()),
        ["Rename a member, and keep its stored name"] = Change<Old.Declared, New.Declared>(
            new() { Price = 5 }, new() { UnitPrice = 5 }, new() { UnitPrice = 6 }, new() { Price = 6 }),
        ["Change an initializer"] = Change<Old.Initialized, New.Initialized>(new(), new() { Credits = 0 }, new(), new() { Credits = 100 }),
        ["Widen a signed member"] = Change<Old.Widened, New.Widened>(new(-7), new(-7), new(1L << 40), null),
        ["Change an unsigned member to a signed one"] = Change<Old.Signed, New.Signed>(new(8), new(8), new(-1), null),
        ["Widen a `short` that is the whole value"] = static deployment => deployment.RunAsync<short, int>(7, 7, 100_000, null),
        ["Add an enum value"] = Change<Old.Sized, New.Sized>(new(Old.Size.Small), new(New.Size.Small), new(New.Size.Large), null),
        ["Add a derived type"] = Change<Old.Payment, New.Payment>(new Old.Cash(1), new New.Cash(1), new New.Card("1111"), null),
        ["Change a member's type otherwise"] =
            Change<Old.Retyped, New.Retyped>(new("a"), new(new New.Optional("a")), new(new New.Optional("b")), new("b")),
        ["Rename or move a class"] = Change<Old.Pet, New.Pet>(new Old.Hound("a"), new New.Dog("a"), new New.Dog("b"), new Old.Hound("b")),
        ["Add `[GenerateSerializer]`"] = static deployment => deployment.WithDefaultSerializer()
            .RunAsync<Old.Generated, New.Generated>(new("a"), new New.Generated("a"), new("b"), new Old.Generated("b")),
    };

    private enum Reading
    {
        Right,
        Miss,
        Fails,
        Wrong,
    }

    public static TheoryData<string, string> Cells => [.. from change in Changes.Keys from format in Formats select (change, format)];

    [Fact]
    public void Every_row_and_column_has_its_tests()
    {
        string[][] table = ReadTable();
        Assert.Equal(Formats, table[0][1..^1]);
        Assert.Equal(Changes.Keys, table[2..].Select(static row => row[0]));
    }

    [Theory]
    [MemberData(nameof(Cells))]
    public async Task The_cell_states_what_happens(string change, string format)
    {
        await using ObservedGrid host = new(isStrict: null, StateStore.AddTo);
        string cell = ReadTable().Single(row => row[0] == change)[1 + Array.IndexOf(Formats, format)];

        // Both mean that the old release can't read what the new one writes.
        Assert.Equal(cell is "No rollback" ? "Two releases" : cell.Trim('*'), await Changes[change](new Deployment(host, format)));
    }

    private static Func<Deployment, Task<string>> Change<TOld, TNew>(TOld old, TNew? oldAsNew, TNew next, TOld? nextAsOld)
        where TOld : class
        where TNew : class => deployment => deployment.RunAsync(old, oldAsNew, next, nextAsOld);

    private static string[][] ReadTable() =>
    [
        .. File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), "src", "docs", "guides", "changing-types.md"))
            .SkipWhile(static line => !line.StartsWith("| Change |", StringComparison.Ordinal))
            .TakeWhile(static line => line.StartsWith('|'))
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries)[1..^1]),
    ];

    /// <summary>One format of a grid, which each release uses in turn.</summary>
    private sealed record Deployment(ObservedGrid Host, string Format)
    {
        private IGridSerializer? Serializer { get; init; } = Format == Formats[0] ? GridJsonSerializer.Instance : null;

        private bool IsCache => Format == Formats[2];

        private bool IsState => Format == Formats[3];

        private IKeyspace<string, byte[]> Stored => Host.As<byte[]>();

        public Deployment WithDefaultSerializer() => this with { Serializer = null };

        public async Task<string> RunAsync<TOld, TNew>(TOld old, object? oldAsNew, TNew next, object? nextAsOld)
        {
            await WriteAsync(old);
            await DeployAsync(nameof(Old), nameof(New));
            Reading forward = await CompareAsync<TNew>(oldAsNew);
            await WriteAsync(next);
            await DeployAsync(nameof(New), nameof(Old));
            Reading backward = await CompareAsync<TOld>(nextAsOld);
            if (backward == Reading.Right && !IsCache)
            {
                Exception? refusal = await Record.ExceptionAsync(RewriteAsync<TOld>);
                await DeployAsync(nameof(Old), nameof(New));
                backward = refusal is GridSerializationException ? Reading.Fails : await CompareAsync<TNew>(next);
            }

            return (forward, backward) switch
            {
                (Reading.Wrong, _) => "Wrong",
                (Reading.Fails, _) => "Fails",
                (_, Reading.Wrong or Reading.Fails) => "Two releases",
                (Reading.Right, Reading.Right) => "Yes",
                _ => "Miss",
            };
        }

        /// <summary>One process cannot have two types with one name, so the stored names are replaced with those of the reader.</summary>
        private async Task DeployAsync(string from, string to)
        {
            if (IsCache)
                return;
            string stored = Encoding.Latin1.GetString(await Host.GetAsync<byte[]>(Key));
            await Stored.SetAsync(Key, Encoding.Latin1.GetBytes(stored.Replace($"{from}+", $"{to}+", StringComparison.Ordinal)));
        }

        private IKeyspace<string, T> Values<T>() => Host.Grid.GetKeyspace<string, T>("values", new() { Serializer = Serializer });

        private async Task WriteAsync<T>(T value)
        {
            if (IsCache)
                await Host.Services.GetRequiredService<HybridCache>().SetAsync(Key, value, Shared);
            else if (IsState)
                await Stored.SetAsync(Key, new StateStore(Host).Serializer.Serialize(value).ToArray());
            else
                await Values<T>().SetAsync(Key, value);
        }

        private async Task RewriteAsync<T>()
        {
            if (IsState)
                await WriteAsync(await ReadAsync<T>());
            else
                await Values<T>().UpdateAsync(Key, static old => old.Value!);
        }

        private async Task<T?> ReadAsync<T>() =>
            IsCache ? await Host.Services.GetRequiredService<HybridCache>().GetOrCreateAsync<T>(
                Key, static _ => throw new KeyNotFoundException(), Shared)
            : IsState ? new StateStore(Host).Serializer.Deserialize<T>(new BinaryData(await Host.GetAsync<byte[]>(Key)))
            : (await Values<T>().GetAsync(Key)).Value;

        private async Task<Reading> CompareAsync<T>(object? expected)
        {
            T? read = default;
            Exception? failure = await Record.ExceptionAsync(async () => read = await ReadAsync<T>());
            return failure is KeyNotFoundException && IsCache ? Reading.Miss
                : failure is not null ? Reading.Fails
                : expected is not null && expected.Equals(read) ? Reading.Right
                : Reading.Wrong;
        }
    }
}
