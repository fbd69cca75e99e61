using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests the declarations for the members and fields of collections, and their migration.</summary>
public sealed class MemberEncodingTests : IAsyncDisposable
{
    private static readonly GridProcedureReference<bool, int> AddPrices = new("add-prices", static _ => ["prices"]);
    private static readonly DateTime Day = new(2027, 1, 2, 0, 0, 0, DateTimeKind.Unspecified);

    private readonly ObservedGrid _observed = new(isStrict: true, new InlineProcedure<bool>(AddPrices, static async (context, declares) =>
    {
        GridSet<decimal> prices = (declares ? context.WithMemberEncoding(KeyEncoding.Normalized) : context).GetSet<decimal>("prices");
        return (int)await prices.AddManyAsync([1.5m, 1.50m]);
    }));

    private IKeyspace Undeclared => _observed.Grid.GetKeyspace("keys");

    private IKeyspace Serialized => _observed.Grid.GetKeyspace("keys", new() { MemberEncoding = KeyEncoding.Serialized });

    private IKeyspace Normalized => _observed.Grid.GetKeyspace("keys", new() { MemberEncoding = KeyEncoding.Normalized });

    public ValueTask DisposeAsync() => _observed.DisposeAsync();

    /// <summary>These bytes must never change.</summary>
    [Fact]
    public async Task Each_declaration_has_its_recorded_bytes()
    {
        const string Item = """{"store":"north","product":7}""";
        await ExpectAsync(Undeclared, new Sku("north", 7), Item);
        await ExpectAsync(Undeclared, ("ada", "ada"), """{"item1":"ada","item2":"ada"}""");
        await ExpectAsync(Undeclared, DayOfWeek.Friday, "\n5");
        await ExpectAsync(Serialized, 1.50m, "\n1.50");
        await ExpectAsync(
            Serialized, new Booking(new("north", 7), Day, 1.50m), $$"""{"item":{{Item}},"day":"2027-01-02T00:00:00","price":1.50}""");
        await ExpectAsync(Normalized, 1.50m, "\n1.5");
        await ExpectAsync(Normalized, Day, "\n\"2027-01-02T00:00:00Z\"");
        await ExpectAsync(Normalized, new LabeledSku("north", 7), """{}{"product":7,"store":"north"}""");

        async Task ExpectAsync<T>(IKeyspace keyspace, T member, string recorded)
            where T : notnull
        {
            await keyspace.GetSet<T>("set").AddAsync(member);
            Assert.Equal([member], await keyspace.GetSet<T>("set").GetAllAsync());
            Assert.Equal(recorded, (await keyspace.GetSet<string>("set").PopAsync()).Value);
        }
    }

    [Fact]
    public async Task Without_a_declaration_the_members_can_be_listed_but_not_addressed()
    {
        GridSet<decimal> prices = Undeclared.GetSet<decimal>("prices");
        await Serialized.GetSet<decimal>("prices").AddAsync(1.50m);

        Assert.Equal(1.5m, Assert.Single(await prices.GetAllAsync()));
        Assert.Throws<GridSerializationException>(() => new GridBatch().Add(prices, static set => set.AddAsync(1.5m)));
        await Assert.ThrowsAsync<GridSerializationException>(
            () => _observed.Grid.RunTransactionAsync(async tx => await tx.Enlist(prices).ContainsAsync(1.5m)).AsTask());
        await Assert.ThrowsAsync<NotSupportedException>(() => prices.MigrateMembersAsync().AsTask());
    }

    [Fact]
    public async Task Transactions_and_procedures_use_the_declaration()
    {
        GridSet<decimal> prices = Normalized.GetSet<decimal>("prices");
        Exception refusal = await Assert.ThrowsAsync<GridProcedureException>(() => Undeclared.CallAsync(AddPrices, false).AsTask());
        Assert.Contains("WithMemberEncoding", refusal.Message, StringComparison.Ordinal);

        Assert.Equal(1, await Undeclared.CallAsync(AddPrices, true));
        await _observed.Grid.RunTransactionAsync(async tx => Assert.True(await tx.Enlist(prices).RemoveAsync(1.500m)));
        Assert.False(await prices.ExistsAsync());
    }

    [Fact]
    public async Task A_list_is_searched_only_with_serialized_members()
    {
        await Undeclared.GetList<decimal>("list").PushAsync(1.50m);
        GridList<decimal> list = Normalized.GetList<decimal>("list");

        await Assert.ThrowsAsync<GridSerializationException>(() => list.RemoveAsync(1.5m).AsTask());
        await Assert.ThrowsAsync<GridSerializationException>(() => list.InsertAfterAsync(1.5m, 2m).AsTask());
        await _observed.Grid.RunTransactionAsync(
            async tx => Assert.Equal(1, await tx.Enlist(Serialized.GetList<decimal>("list")).RemoveAsync(1.50m)));
    }

    [Fact]
    public async Task A_migration_keeps_expiries_and_never_overwrites_a_value_or_a_score()
    {
        await Serialized.GetHash<decimal, int>("hash").SetManyAsync([new(1.5m, 1), new(1.50m, 2)]);
        await Serialized.GetHash<decimal, int>("hash").SetWithExpiryAsync(2.0m, 3, TimeSpan.FromHours(1));
        await Serialized.GetHash<string, int>("hash").SetAsync("other", 4);
        await Serialized.GetSortedSet<decimal>("scores").AddManyAsync([new(1.5m, 1), new(1.50m, 2)]);
        await Serialized.GetSet<decimal>("set").AddManyAsync([1.5m, 1.50m]);
        await Serialized.GetSet<decimal>("set").ExpireAsync(TimeSpan.FromHours(1));
        GridHash<decimal, int> hash = Normalized.GetHash<decimal, int>("hash");
        GridSet<decimal> set = Normalized.GetSet<decimal>("set");

        KeyMigrationResult fields = await hash.MigrateMembersAsync();
        Assert.Equal((1, 1), (fields.Moved, fields.Unrecognized));
        Assert.Equal(2, (await Normalized.GetHash<byte[], int>("hash").GetAsync(Assert.Single(fields.Duplicates).Span.ToArray())).Value);
        Assert.Equal([1, 3], (await hash.GetManyAsync([1.500m, 2m])).Select(static value => value.Value));
        Assert.NotNull((await hash.GetFieldExpiryAsync(2m)).ExpiresAt);

        Assert.Single((await Normalized.GetSortedSet<decimal>("scores").MigrateMembersAsync()).Duplicates);
        Assert.Equal(1, await Normalized.GetSortedSet<decimal>("scores").GetScoreAsync(1.50m));

        Assert.Empty((await set.MigrateMembersAsync()).Duplicates);
        Assert.Equal(1, await set.CountAsync());
        Assert.NotNull((await set.GetExpiryAsync()).ExpiresAt);
    }
}
