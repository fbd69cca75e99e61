// Public engine types carry [EditorBrowsable(EditorBrowsableState.Never)], so that applications do not see them in IntelliSense.
global using System.ComponentModel;
