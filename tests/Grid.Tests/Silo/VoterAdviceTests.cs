using Grid.Client.Contracts.Operator;
using Grid.Server.Commands.Doctor;
using Grid.Silo.Metadata.Consensus;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the advice for voters that cannot vote.</summary>
public sealed class VoterAdviceTests
{
    [Theory]
    [InlineData("Votes Votes Failing", "repair the disk of c.", "Start")]
    [InlineData("Failing Failing Failing", "repair the disk of a, b, c.", "records renew")]
    [InlineData("Votes Away Failing", "Start or replace b.", "records renew")]
    [InlineData("Votes Away Forgot", "Start or replace b, c. If a majority", "disk")]
    public void A_failing_disk_is_repaired_and_only_an_absent_voter_is_started(string states, string advice, string wrongAdvice)
    {
        RecordsStatus records = new()
        {
            Majority = 2,
            Keepers = [.. states.Split(' ').Zip("abc", static (state, name) => new RecordKeeper { Address = $"{name}", State = state })],
        };
        Findings findings = new();
        RecordChecks.Check(new ClusterStatus { Silos = [], Shards = [], Replicas = 2, Warnings = [], Records = records }, findings);

        IEnumerable<string> doctor = findings.All.Where(static one => one.Check == "records.majority").Select(static one => one.Change);
        Assert.All(doctor.Append(Assert.Single(RegisterWarnings.Of(records))), text =>
        {
            Assert.Contains(advice, text, StringComparison.Ordinal);
            Assert.DoesNotContain(wrongAdvice, text, StringComparison.Ordinal);
        });
    }
}
