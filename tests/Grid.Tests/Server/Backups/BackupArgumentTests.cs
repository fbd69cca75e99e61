using Grid.Server;
using Grid.Server.Backups.Stores;
using Grid.Server.Formatting;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests the input of <c>grid backup</c> and <c>grid restore</c>. No test creates a client of a store.</summary>
public sealed class BackupArgumentTests
{
    [Theory]
    [InlineData("2027-03-01T14:30:00Z", "2027-03-01T14:30:00.000Z")]
    [InlineData("2027-03-01T14:30:00.125Z", "2027-03-01T14:30:00.125Z")]
    [InlineData("2027-03-01 14:30:05 UTC", "2027-03-01T14:30:05.000Z")]
    [InlineData("2027-03-01T15:30+01:00", "2027-03-01T14:30:00.000Z")]
    [InlineData("10m ago", "1969-12-31T23:50:00.000Z")]
    [InlineData("2027-03-01T14:30:00", null)]
    [InlineData("03/01/2027 14:30Z", null)]
    [InlineData("2027-03-01 16:30:00.125000+02", "2027-03-01T14:30:00.125Z")]
    [InlineData("2027-03-01T14:30:00,125999999+00:00", "2027-03-01T14:30:00.125Z")]
    [InlineData("10 ago", null)]
    [InlineData("", null)]
    public void A_time_is_never_guessed(string text, string? expected) =>
        Assert.Equal(expected, MomentText.TryParse(text, DateTimeOffset.UnixEpoch) is { } time ? MomentText.Of(time) : null);

    [Theory]
    [InlineData("s3:/bucket")]
    [InlineData("s3://")]
    [InlineData("gs://bucket")]
    [InlineData("s3://key:secret@bucket")]
    [InlineData("s3://bucket/a/../b")]
    [InlineData("azure://container?sig=secret")]
    public void An_invalid_URL_is_neither_a_directory_nor_printed(string text) =>
        Assert.DoesNotContain("secret", Assert.Throws<CommandException>(() => BackupLocation.Parse(text)).Message);

    [Theory]
    [InlineData("backup b --retain 30", "hours or days")]
    [InlineData("backup b --retain 3m", "hours or days")]
    [InlineData("backup b --continuous --keep 3", "cannot be combined")]
    [InlineData("backup b --continuous --per-shard", "cannot be combined")]
    [InlineData("backup b --metrics 127.0.0.1:9464", "needs --continuous")]
    [InlineData("backup b --continuous --metrics 9464", "an IP address and a port")]
    [InlineData("restore b --at 14:30", "with a zone")]
    [InlineData("restore b --list --overwrite", "cannot be combined")]
    public void Ambiguous_options_are_refused(string line, string reason)
    {
        using StringWriter errors = new();
        Assert.False(CommandLines.TryParse(GridCommand.Create(), line.Split(' '), errors, out _));
        Assert.Contains(reason, errors.ToString());
    }
}
