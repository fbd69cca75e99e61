using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Grid.Admin.Queues;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queues;

/// <summary>The subcommands of <c>grid queue</c> for the subscriptions of durable streams.</summary>
internal static class SubscriptionCommands
{
    private static readonly string[] TimeFormats = ["yyyy-MM-dd", "yyyy-MM-ddTHH:mmK", "yyyy-MM-ddTHH:mm:ss.FFFFFFFK"];

    public static Command List()
    {
        Option<string?> of = CreateStreamOption("List all subscriptions of this stream, including idle implicit ones.");
        Option<int> limit = QueueOptions.CreateLimit("subscriptions");
        Command command = new("subscriptions", "List subscriptions, slowest first: ID, stream, consumer, lag, age, attempts and last error.")
        {
            of, limit,
        };
        return CreateOptions().SetListing(command, call => Open(call, of).ListAsync(call.Parsed.GetValue(limit)), CellsOf, limit);
    }

    public static Command Skip() => Change(
        new("skip", "Make the event that blocks a subscription a dead letter."),
        "The event becomes a dead letter when a silo next delivers the stream. A running handler is not interrupted.",
        static (subscriptions, id, _) => subscriptions.SkipAsync(id));

    public static Command Rewind()
    {
        Option<DateTimeOffset> to = new("--to")
        {
            Description = "The time from which to deliver, such as 2026-05-01T08:30. Without an offset, it is in UTC.",
            HelpName = "TIME",
            Required = true,
            CustomParser = ParseTime,
        };
        return Change(
            new("rewind", "Deliver a subscription's retained events again, and restore it if it was set aside.") { to },
            "Rewound the subscription.",
            (subscriptions, id, parsed) => subscriptions.RewindAsync(id, parsed.GetValue(to)));
    }

    public static Command Unsubscribe() => Change(
        new("unsubscribe", "Remove a subscription, and discard its undelivered events. An implicit one continues with new events."),
        "Removed the subscription with its undelivered events.",
        static (subscriptions, id, _) => subscriptions.RemoveAsync(id));

    public static Command Retire()
    {
        Argument<string> type = new("TYPE") { Description = "The grain type, which is the start of a consumer's name." };
        return CreateOptions().SetChange(
            new("retire", "Remove the implicit subscriptions of a deleted grain class, and discard their undelivered events.") { type },
            "Retired the grain type.",
            call => Open(call, of: null).RetireAsync(call.Parsed.GetRequiredValue(type)));
    }

    private static Command Change(
        Command command, string done, Func<InspectedSubscriptions, string, ParseResult, Task<QueueChange>> change)
    {
        Argument<string> id = new("ID") { Description = "The subscription's ID." };
        Option<string?> of = CreateStreamOption("The subscription's stream. An idle implicit subscription needs it.");
        command.Add(id);
        command.Add(of);
        return CreateOptions().SetChange(command, done, call => change(Open(call, of), call.Parsed.GetRequiredValue(id), call.Parsed));
    }

    private static QueueOptions CreateOptions() => new(onlyKind: QueueName.Stream);

    private static Option<string?> CreateStreamOption(string description) =>
        new("--of") { Description = description, HelpName = "NAMESPACE/KEY" };

    private static InspectedSubscriptions Open(QueueCall call, Option<string?>? of) =>
        new(call.Grid, call.Name, of is null ? null : call.Parsed.GetValue(of), call.Cancellation);

    private static string?[] CellsOf(ShownSubscription one)
    {
        string? age = one.Lag == 0 ? null : Amounts.Seconds(TimeSpan.FromSeconds(one.OldestAgeSeconds));
        return [$"{one.Id}", one.Stream, one.Consumer, $"{one.Lag}", age, $"{one.Attempts}", one.LastError];
    }

    private static DateTimeOffset ParseTime(ArgumentResult result)
    {
        string text = result.Tokens[0].Value;
        CultureInfo culture = CultureInfo.InvariantCulture;
        if (!DateTimeOffset.TryParseExact(text, TimeFormats, culture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time))
            result.AddError($"'{text}' is not a time. Write it as 2026-05-01T08:30 or 2026-05-01T10:30:00+02:00.");
        return time;
    }
}
