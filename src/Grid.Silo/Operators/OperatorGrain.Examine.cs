using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Node.Time;
using Grid.Silo.Contracts;

namespace Grid.Silo.Grains;

/// <summary>Collects each silo's diagnostics and measures the clock skew.</summary>
internal sealed partial class OperatorGrain
{
    /// <inheritdoc/>
    public async Task<IReadOnlyList<SiloExamination>> ExamineAsync() => await Task.WhenAll(membership.Current.Alive.Select(ExamineAsync));

    private async Task<SiloExamination> ExamineAsync(string silo)
    {
        long before = time.Now.UnixMs;
        long began = Stopwatch.GetTimestamp();
        SiloExamination answer = await silos.AskAsync(silo, static there => there.ExamineAsync(), AnswerTime, reason =>
        {
            LogNoAnswer(silo, reason);
            return new SiloExamination { Silo = silo, Problem = reason };
        });
        if (answer.Problem is not null)
            return answer;

        // Assume symmetric latency, as NTP does, and report the resulting uncertainty.
        double half = Stopwatch.GetElapsedTime(began).TotalMilliseconds / 2;
        return answer with { ClockAheadMs = answer.NowUnixMs - (before + half), ClockUncertaintyMs = half };
    }
}
