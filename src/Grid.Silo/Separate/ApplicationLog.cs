using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Separate;

/// <summary>Writes a separate silo's log to that of the application.</summary>
/// <remarks>Grid's default levels are applied first, so they also hold for a logger factory that ignores filter options.</remarks>
internal sealed class ApplicationLog(ILoggerFactory application) : ILoggerProvider
{
    public static void AddTo(IServiceCollection silo, IServiceProvider application)
    {
        silo.AddSingleton<ILoggerProvider>(new ApplicationLog(application.GetRequiredService<ILoggerFactory>()));
        IList<LoggerFilterRule> rules = application.GetRequiredService<IOptions<LoggerFilterOptions>>().Value.Rules;
        silo.PostConfigure<LoggerFilterOptions>(log =>
        {
            // Where the application has a rule for a category, its own factory decides.
            log.MinLevel = LogLevel.Trace;
            foreach (LoggerFilterRule rule in rules.Where(static rule => rule.CategoryName is not null))
                log.Rules.Add(new LoggerFilterRule(null, rule.CategoryName, LogLevel.Trace, null));
        });
    }

    public ILogger CreateLogger(string categoryName) => application.CreateLogger(categoryName);

    public void Dispose()
    {
    }
}
