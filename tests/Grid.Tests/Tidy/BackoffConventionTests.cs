using System.Text.RegularExpressions;
using Grid.Formats;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that every growing delay comes from <see cref="Backoff"/>.</summary>
public sealed partial class BackoffConventionTests
{
    [Fact]
    public void No_retry_loop_has_its_own_formula()
    {
        IEnumerable<string> formulas = Directory.EnumerateFiles(Path.Combine(Page.Root, "src"), "*.cs", SearchOption.AllDirectories)
            .Where(static file => !file.Split(Path.DirectorySeparatorChar).Contains("obj"))
            .SelectMany(static file => File.ReadLines(file).Where(IsFormula).Select(line => $"{Path.GetFileName(file)}: {line.Trim()}"));
        Assert.Empty(formulas);
    }

    [Theory]
    [InlineData("delay = delay * 2 < MaxDelay ? delay * 2 : MaxDelay;")]
    [InlineData("_pauseMs = Math.Min(2 * _pauseMs, MaxPauseMs);")]
    [InlineData("backoff *= 2;")]
    [InlineData("await Task.Delay(Math.Min(50 << Math.Min(attempt, 5), 1000));")]
    [InlineData("long ticks = First.Ticks << (failures - 1);")]
    [InlineData("double full = least * Math.Pow(2, retries);")]
    public void The_usual_formulas_are_recognized(string line) => Assert.True(IsFormula(line));

    /// <summary>Pauses that are counted in spins or bytes are not delays.</summary>
    private static bool IsFormula(string line) =>
        !line.Contains("SpinWait", StringComparison.Ordinal)
        && !line.Contains("Bytes", StringComparison.Ordinal)
        && (DoubledDelay().IsMatch(line) || PowerOfFailures().IsMatch(line));

    [GeneratedRegex(@"((?:delay|pause|backoff|interval)(?:Ms)?) (\*= 2|= .*(\b2 \* \w*\1\b|\1 \* 2\b))", RegexOptions.IgnoreCase)]
    private static partial Regex DoubledDelay();

    [GeneratedRegex(@"(<< |Math\.Pow\(2, )(Math\.\w+)?\(?\w*(attempt|failures|retries)", RegexOptions.IgnoreCase)]
    private static partial Regex PowerOfFailures();
}
