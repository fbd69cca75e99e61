using Grid.Client.Contracts.Operator;
using Grid.Silo.Operators;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class RenewalRulesTests
{
    [Theory]
    [InlineData("Votes Behind Away", "which is a quorum")]
    [InlineData("Votes Failing Forgot", "1 of the 3 metadata voters cannot write")]
    [InlineData("Failing Failing Failing", "3 of the 3 metadata voters cannot write")]
    public void Metadata_that_a_quorum_still_has_is_not_renewed(string states, string reason) =>
        Assert.Contains(reason, RenewalRules.WhyUnnecessary(Status(states)), StringComparison.Ordinal);

    [Theory]
    [InlineData("Votes Forgot Forgot")]
    [InlineData("Failing Away Forgot")]
    [InlineData("Votes Away Away")]
    public void Metadata_without_a_quorum_can_be_renewed(string states) => Assert.Null(RenewalRules.WhyUnnecessary(Status(states)));

    private static RecordsStatus Status(string states) => new()
    {
        Majority = 2,
        Keepers = [.. states.Split(' ').Select(static (state, i) => new RecordKeeper { Address = $"silo-{i}", State = state })],
    };
}
