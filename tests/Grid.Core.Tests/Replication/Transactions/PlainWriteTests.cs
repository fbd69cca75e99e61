using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Compares writes that run as operations with those that a unique index turns into commands.</summary>
public sealed class PlainWriteTests
{
    private readonly ShardGroup _plain = new();
    private readonly ShardGroup _indexed = new();

    public PlainWriteTests()
    {
        IndexDefinition index = new([Term.Member(QueryField.Of(FieldType.Text, "mail"))]) { Unique = new(Id: 7) };
        UniqueIndexes indexes = UniqueIndexes.From(new Dictionary<string, IndexDefinition[]> { ["ks"] = [index] })!;
        Array.Fill(_indexed.Routings, KeyspaceRouting.Initial.With(indexes));
    }

    [Fact]
    public void Both_have_the_same_results_and_leave_the_same_entry()
    {
        Random random = new(1);
        HashSet<OperationStatus> seen = [];
        for (int i = 0; i < 1000; i++)
        {
            Op set = Op.Set("0a", Pick("7", "{}", "-1")) with { Condition = Pick(Enum.GetValues<WriteCondition>()) };
            Op write = Pick(set, Op.Add("0a", Pick(1, -3, long.MaxValue, long.MinValue)), Op.Delete("0a")) with
            {
                Flags = Pick(OperationFlags.None, OperationFlags.KeepExpiry, OperationFlags.ReturnExisting),
                TimeToLiveMs = Pick(0, 1000 + i),
            };
            bool hasCurrentVersion = Pick(true, false);
            Outcome expected = Run(_plain, write, hasCurrentVersion);
            Assert.Equal(expected, Run(_indexed, write, hasCurrentVersion));
            seen.Add(expected.Status);
        }

        Assert.Superset(new HashSet<OperationStatus> { OperationStatus.ConditionFailed, OperationStatus.Overflow }, seen);

        T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
    }

    [Theory]
    [InlineData(5)]
    [InlineData(-1)]
    [InlineData(long.MinValue)]
    public void A_retried_increment_returns_its_counter_and_counts_once(long delta)
    {
        foreach (bool repeats in new[] { false, true })
        {
            Ticket ticket = _indexed.Begin(0, [Op.Add("0a", delta)], client: 1, firstOperation: 1, repeats);
            _indexed.Deliver();
            Assert.Equal((OperationStatus.Ok, delta), (ticket.Done.Only.Status, ticket.Done.Only.Number));
        }

        Assert.Equal(delta, _indexed.Do(Op.Add("0a", 0)).Number);
    }

    private static Outcome Run(ShardGroup shards, Op write, bool hasCurrentVersion)
    {
        Result result = shards.Do(write with { Version = hasCurrentVersion ? shards.Do(Op.Get(write.Key)).Version : 1 });
        Result entry = shards.Do(Op.Get(write.Key));
        return new Outcome(result.Status, result.Number, result.Value, entry.Value, entry.ExpiryUnixMs);
    }

    private sealed record Outcome(OperationStatus Status, long Number, string? Returned, string? Stored, long ExpiryUnixMs);
}
