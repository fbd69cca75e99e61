using Grid.Client;
using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Faults;
using Grid.Server;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests plan files, which list chaos rounds with different settings.</summary>
public sealed class PlanFileTests : IDisposable
{
    private static readonly RoundPlan Standard = new() { Seed = 40, Time = TimeSpan.FromSeconds(30), FaultsMax = 7 };

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void A_round_reports_its_variations_and_uses_the_next_seed_unless_it_names_one()
    {
        IReadOnlyList<RoundPlan> rounds = Read("""
            [
              {},
              { "seed": 3, "seconds": 1.5, "count": 2, "faults": ["Split", "OneWay"], "overlap": true, "durability": "Primary", "mustLose": true }, // the checker's own test
              { "count": 0 },
            ]
            """);
        Assert.Equal(Standard, rounds[0]);
        Assert.Equal([FaultKind.Split, FaultKind.OneWay], rounds[1].Faults);
        Assert.Equal(new RoundPlan { Seed = 3, Time = TimeSpan.FromSeconds(1.5), FaultsMax = 2, Overlap = true, Durability = Durability.Primary, MustLose = true, Faults = rounds[1].Faults }, rounds[1]);
        Assert.Equal(Standard with { Seed = 42, FaultsMax = 0 }, rounds[2]);
    }

    [Theory]
    [InlineData("[]", "has 0 rounds; it must have from 1 to 10000")]
    [InlineData("null", "has 0 rounds")]
    [InlineData("{}", "is not an array of rounds")]
    [InlineData("[{", "is not an array of rounds")]
    [InlineData("[{\"secs\": 3}]", "'secs'")]
    [InlineData("[{\"faults\": [\"Quake\"]}]", "$[0].faults[0]")]
    [InlineData("[{\"faults\": [\"Quake\"]}]", "faults (any of Kill, Restart, ")]
    [InlineData("[{\"durability\": 7}]", "durability (")]
    [InlineData("[{}, {\"seconds\": 0}]", "round 1: seconds is 0; it must be more than 0 and at most 86400")]
    [InlineData("[{\"seconds\": 1e300}]", "round 0: seconds is ")]
    [InlineData("[{\"count\": -1}]", "round 0: count is -1; it must be positive, or 0 for no limit")]
    [InlineData("[{\"faults\": []}]", "round 0: faults is empty; specify any of Kill, ")]
    [InlineData("[{\"faults\": [\"Rolling\"], \"overlap\": true}]", "round 0: Rolling cannot overlap with other faults")]
    public void An_invalid_plan_is_rejected_before_anything_starts(string json, string error)
    {
        CommandException refused = Assert.Throws<CommandException>(() => Read(json));
        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        Assert.Contains(error, refused.Message, StringComparison.Ordinal);
        Assert.Contains(_file, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_file_is_named()
    {
        File.Delete(_file);
        Assert.Contains($"{_file} cannot be read", Assert.Throws<CommandException>(() => PlanFile.Read(_file, Standard)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, 0, true)]
    [InlineData(false, 1, false)]
    [InlineData(true, 1, true)]
    [InlineData(true, 0, false)]
    public void A_round_that_must_lose_is_good_if_the_checker_finds_it(bool mustLose, int violated, bool good) =>
        Assert.Equal(good, new ChaosReport { MustLose = mustLose, Violated = violated }.IsGood);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, true)]
    public void Where_writes_must_be_lost_those_outside_the_histories_may_be_too(bool mustLose, bool good) =>
        Assert.Equal(good, new ChaosReport { MustLose = mustLose, Violated = mustLose ? 1 : 0, FloodWrong = ["flood:7: acknowledged 3, attempted 3, read 2"] }.IsGood);

    private IReadOnlyList<RoundPlan> Read(string json)
    {
        File.WriteAllText(_file, json);
        return PlanFile.Read(_file, Standard);
    }
}
