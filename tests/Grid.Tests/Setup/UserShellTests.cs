using Grid.Server.Formatting;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the syntax of the commands that <c>grid</c> prints.</summary>
public sealed class UserShellTests
{
    [Theory]
    [InlineData(false, "PROMPT", @"'a b\grid' 'it'\''s' a,b 'c:\d' 'e f\'")]
    [InlineData(true, "MSYSTEM PSModulePath", @"'a b\grid' 'it'\''s' a,b 'c:\d' 'e f\'")]
    [InlineData(false, "PSModulePath", @"& 'a b\grid' 'it''s' 'a,b' c:\d 'e f\'")]
    [InlineData(true, "PSModulePath", @"& 'a b\grid' 'it''s' 'a,b' c:\d 'e f\'")]
    [InlineData(true, "PROMPT PSModulePath", @"""a b\grid"" ""it's"" ""a,b"" c:\d ""e f\\""")]
    public void A_command_suits_the_shell_that_exported_the_variables(bool isWindows, string variables, string expected)
    {
        UserShell shell = UserShell.Detect(isWindows, name => variables.Split(' ').Contains(name) ? "set" : null);

        Assert.Equal(expected, shell.Command(@"a b\grid", "it's", "a,b", @"c:\d", @"e f\"));
    }
}
