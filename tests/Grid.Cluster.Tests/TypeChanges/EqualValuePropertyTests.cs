using System.Reflection;
using Grid.Client;
using Grid.Cluster.Tests.Collections;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests generated types as keys, members, fields and searched elements, without a declaration and with each one.</summary>
public sealed class EqualValuePropertyTests : InProcessTest
{
    private const int Seeds = 250;

    private static readonly KeyspaceOptions Serialized = new() { KeyEncoding = KeyEncoding.Serialized };
    private static readonly KeyspaceOptions NormalKeys = new() { KeyEncoding = KeyEncoding.Normalized };
    private static readonly KeyspaceOptions Normalized = NormalKeys with { MemberEncoding = KeyEncoding.Normalized };

    private readonly List<string> _failures = [];
    private readonly Dictionary<string, int> _outcomes = [];

    [Fact]
    public async Task Equal_values_address_one_entry_or_are_refused_and_no_stored_entry_is_missed()
    {
        MethodInfo check = GetType().GetMethod(nameof(CheckAsync), BindingFlags.Instance | BindingFlags.NonPublic)!;
        for (int seed = 0; seed < Seeds; seed++)
        {
            KeyShape shape = KeyShape.Generate(new Random(seed), depth: seed % 3);
            Assert.Equal(shape.One, shape.Other);
            await (Task)check.MakeGenericMethod(shape.Type).Invoke(this, [shape, seed])!;
        }

        Assert.True(_failures.Count == 0, string.Join('\n', _failures.Take(30)));
        Assert.All(
            (string[])["default found", "default refused", "normalized found", "normalized refused", "serialized missed"],
            outcome => Assert.InRange(_outcomes.GetValueOrDefault(outcome), 50, int.MaxValue));
    }

    private async Task CheckAsync<T>(KeyShape shape, int seed)
        where T : notnull
    {
        (T one, T other) = ((T)shape.One, (T)shape.Other);
        foreach (Place<T> place in PlacesOf<T>($"seed-{seed}"))
        {
            // These are the bytes of release 0.8.0, which EarlierKeyTests and MemberEncodingTests have recorded.
            if (await RefusalOfAsync(() => place.Add(Serialized, one)) is { } unwritable)
            {
                Assert.False(shape.IsNormalizable, $"Seed {seed}, {place.Name}: {unwritable}");
                continue;
            }

            Count(await place.Contains(Serialized, other) ? "serialized found" : "serialized missed");
            await ExpectAsync("default", shape.IsExact, "KeyEncoding.Serialized", () => place.Contains(null, other));
            if (place.Name != "key")
                await ExpectAsync("normal keys", isRequired: false, "MemberEncoding", () => place.Contains(NormalKeys, other));
            if (place.Migrate is not { } migrate)
                continue;

            // The migration reports an entry whose computed property has changed.
            bool isStamped = typeof(T).ToString().Contains(nameof(KeyShape.Stamped), StringComparison.Ordinal);
            await ExpectAsync("normalized", shape.IsNormalizable, "", async () =>
                ((await migrate(Normalized)).Unrecognized > 0 && isStamped) || await place.Contains(Normalized, other));
            await ExpectAsync("normalized", shape.IsNormalizable, "", async () =>
            {
                await place.Add(Normalized, other);
                return await place.Contains(Normalized, one);
            });

            async Task ExpectAsync(string mode, bool isRequired, string remedy, Func<ValueTask<bool>> find)
            {
                bool isFound = false;
                string? refusal = await RefusalOfAsync(async () => isFound = await find());
                Count($"{mode} {(isFound ? "found" : "refused")}");
                if (refusal is null ? !isFound : isRequired || !refusal.Contains(remedy, StringComparison.Ordinal))
                    _failures.Add($"Seed {seed}, {mode} {place.Name}, {one} and {other}: {refusal ?? "missed"}");
            }
        }
    }

    private static async Task<string?> RefusalOfAsync(Func<Task> call)
    {
        try
        {
            await call();
            return null;
        }
        catch (GridSerializationException refusal)
        {
            return refusal.Message;
        }
    }

    private void Count(string outcome) => _outcomes[outcome] = _outcomes.GetValueOrDefault(outcome) + 1;

    private IEnumerable<Place<T>> PlacesOf<T>(string name)
        where T : notnull
    {
        yield return new(
            "key",
            (options, key) => Entries(options).SetAsync(key, 1).AsTask(),
            (options, key) => Entries(options).ExistsAsync(key),
            options => Entries(options).MigrateKeysAsync());
        yield return new(
            "member",
            (options, member) => Open(options).GetSet<T>("set").AddAsync(member).AsTask(),
            (options, member) => Open(options).GetSet<T>("set").ContainsAsync(member),
            options => Open(options).GetSet<T>("set").MigrateMembersAsync());
        yield return new(
            "scored member",
            (options, member) => Open(options).GetSortedSet<T>("scores").AddAsync(member, 3).AsTask(),
            async (options, member) => await Open(options).GetSortedSet<T>("scores").GetScoreAsync(member) == 3,
            options => Open(options).GetSortedSet<T>("scores").MigrateMembersAsync());
        yield return new(
            "place",
            (options, member) => Open(options).GetGeoSet<T>("places").AddAsync(member, new(2, 48)).AsTask(),
            async (options, member) => await Open(options).GetGeoSet<T>("places").GetPositionAsync(member) is { Latitude: > 47.9 },
            options => Open(options).GetGeoSet<T>("places").MigrateMembersAsync());
        yield return new(
            "field",
            (options, field) => Open(options).GetHash<T, int>("hash").SetAsync(field, 3).AsTask(),
            async (options, field) => (await Open(options).GetHash<T, int>("hash").GetAsync(field)).Value == 3,
            options => Open(options).GetHash<T, int>("hash").MigrateMembersAsync());
        yield return new(
            "counted element",
            (options, element) => Open(options).GetHyperLogLog<T>("count").AddAsync(element).AsTask(),
            async (options, element) => options == Serialized || !await Open(options).GetHyperLogLog<T>("count").AddAsync(element));
        yield return new(
            "list element",
            (options, element) => Open(options).GetList<T>("list").PushAsync(element).AsTask(),
            async (options, element) => await Open(options).GetList<T>("list").IndexesOfAsync(element) is [0]);

        IKeyspace<T, int> Entries(KeyspaceOptions? options) => Grid.GetKeyspace<T, int>($"{name}-keys", options);

        IKeyspace Open(KeyspaceOptions? options) => Grid.GetKeyspace(name, options);
    }

    private sealed record Place<T>(
        string Name,
        Func<KeyspaceOptions?, T, Task> Add,
        Func<KeyspaceOptions?, T, ValueTask<bool>> Contains,
        Func<KeyspaceOptions, ValueTask<KeyMigrationResult>>? Migrate = null);
}
