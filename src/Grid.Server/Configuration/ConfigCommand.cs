using System.CommandLine;
using Grid.Replication.Primary;
using Grid.Server.Terminals;
using Spectre.Console;

namespace Grid.Server.Configuration;

/// <summary><c>grid config</c>: shows and validates the configuration, and generates its reference and schema.</summary>
internal static class ConfigCommand
{
    public static Command Create() => new("config", "Show, validate and document the configuration.")
    {
        Show(),
        Check(),
        Writer("reference", "Print the reference of all settings as Markdown.", static texts => ConfigurationReference.Write(texts)),
        Writer("schema",
            "Print the JSON schema of silo.json, for completion and validation in " +
            "editors.", static texts => ConfigurationSchema.Write(texts)),
    };

    private static Command Show()
    {
        LayerOptions options = new() { AcceptsApplication = true };
        Option<bool> json = new("--json") { Description = "Print a JSON array of keys with their values and sources." };
        Option<bool> changed = new("--changed") { Description = "Show only settings that are set explicitly or by the profile." };
        Command show = new("show", "Show the effective value and source of each setting. Secrets are masked.") { json, changed };
        options.AddTo(show);
        show.SetAction(parsed =>
        {
            EffectiveSetting[] settings = [.. EffectiveSettings.Of(options.Load(parsed)).Where(setting => !parsed.GetValue(changed) || setting.Source != default(Origin).ToString())];
            if (parsed.GetValue(json))
                Terminal.WriteJson(settings);
            else
                Terminal.Out.Write(Render(settings));
            return ExitCode.Done;
        });
        return show;
    }

    private static Command Check()
    {
        LayerOptions options = new() { AcceptsApplication = true };
        Command check = new("check",
            "Validate the configuration as a starting silo does. Exits with code 2 if it is invalid, or 4 if there are warnings.");
        options.AddTo(check);
        check.SetAction(async (parsed, _) =>
        {
            ServerConfiguration configuration = options.Load(parsed);
            ServerSettings? settings = ServerSettings.TryRead(
                configuration, out List<string> errors, out List<SettingWarning> warnings, startsSilo: true);
            if (settings is not null && SnapshotDirectoryCheck.FindProblem(settings.Grid.SnapshotDirectory) is { } problem)
            {
                if (settings.Grid.SyncTransport == SyncTransport.Disk)
                    throw ServerSettings.Wrong([$"{problem} Every full sync would fail."]);
                warnings.Add(new SettingWarning(SettingWarningKind.General, $"{problem} It is needed with Grid:SyncTransport Disk."));
            }

            foreach (SettingWarning warning in warnings)
                Terminal.Note($"warning: {warning.Text}");
            if (settings is null)
                throw ServerSettings.Wrong(errors);
            if (!settings.IsClient && settings.SiloFault is { } fault)
                throw ServerSettings.Wrong([fault]);
            string subject = configuration.IsApplication ? "The application's configuration" : "The configuration";
            await Console.Out.WriteLineAsync(warnings.Count == 0
                ? $"{subject} is valid ({configuration.File ?? "no file"})."
                : $"{subject} is valid, with {warnings.Count} warning(s).", CancellationToken.None);
            return warnings.Count == 0 ? ExitCode.Done : ExitCode.No;
        });
        return check;
    }

    private static Command Writer(string name, string about, Func<SettingTexts, string> write)
    {
        Command writer = new(name, about);
        writer.SetAction(_ => Console.Out.Write(write(SettingTexts.Load())));
        return writer;
    }

    private static Table Render(IEnumerable<EffectiveSetting> settings)
    {
        Table table = new Table().Border(TableBorder.Horizontal).AddColumns("Key", "Value", "Source");
        foreach (EffectiveSetting setting in settings)
            table.AddRow(Markup.Escape(setting.Key), Markup.Escape(setting.Value), Markup.Escape(setting.Source));
        return table;
    }
}
