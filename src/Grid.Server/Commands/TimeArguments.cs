using System.CommandLine.Parsing;
using Grid.Server.Formatting;

namespace Grid.Server.Commands;

/// <summary>Parses the values of options that are durations or times.</summary>
internal static class TimeArguments
{
    public static TimeSpan? ParseDuration(ArgumentResult result)
    {
        string text = result.Tokens[^1].Value;
        if (TimeText.TryParse(text, out TimeSpan time))
            return time;
        result.AddError($"'{text}' is not a valid duration; expected a positive number with ms, s, m, h or d, for example 30s.");
        return null;
    }

    public static DateTimeOffset? ParseMoment(ArgumentResult result)
    {
        string text = result.Tokens[^1].Value;
        DateTimeOffset? time = MomentText.TryParse(text, TimeProvider.System.GetUtcNow());
        if (time is null)
            result.AddError($"'{text}' is not a time with a zone; examples: 2027-03-01T14:30:00Z, 2027-03-01T15:30+01:00, \"10m ago\".");
        return time;
    }
}
